//go:build release

package upgrade

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/internal/feature"
)

// Once the level is raised, the latest release does not start any more, and the node loses no record.
func TestUnderLoadAClusterOfTwoReleasesKeepsItsLevelUntilItIsRaised(t *testing.T) {
	f := newFleet(t)
	f.start(*latestBinary, 1, 2, 3)
	l := startLoad(t, 3, f.address(1), f.address(2), f.address(3))
	l.awaitVoters(len(f.nodes))
	f.replace(l, f.today, 1, 2)
	if l.tryRaise(t.Context()) {
		t.Fatal("the newest level is accepted while a node does not know it")
	}
	f.replace(l, f.today, 3)
	l.expectLevel(feature.Lowest)
	l.raise()
	l.goesOn()

	f.stop(3)
	if err := f.tryStart(3, *latestBinary); !strings.Contains(fmt.Sprint(err), "release 0.8") {
		t.Errorf("the latest release at the newest level: %v", err)
	}
	f.start(f.today, 3)
	l.awaitReplicas()
	l.goesOn()
	l.end()
}

func TestANewSingleNodeGoesBackFromTheLevelOfTheLatestRelease(t *testing.T) {
	f := newFleet(t)
	f.settings[0] = append(f.alone(), "firn.initial.version=12")
	f.start(f.today, 1)
	l := startLoad(t, 1, f.address(1))
	f.replace(l, *latestBinary, 1)
	f.replace(l, f.today, 1)
	l.end()
}

func TestASingleNodeOfTheLatestReleaseRejectsTheNewestLevel(t *testing.T) {
	dir := t.TempDir()
	n := start(t, filepath.Join(dir, "data"))
	n.expectLevel(newestLevel)
	n.stop()
	older, err := launch.Firn{Binary: *latestBinary, Dir: dir, CPU: launch.AnyCPU, Settings: smallNode}.Start(t.Context())
	if err == nil {
		older.Kill()
		t.Fatal("the latest release serves at a level that it does not know")
	}
	t.Log(err)
}

// alone returns the settings of node 1 without a cluster.
func (f *fleet) alone() []string {
	return []string{"listeners=PLAINTEXT://" + f.address(1), "firn.object.store=" + f.setting(1, "firn.object.store")}
}
