//go:build release

package upgrade

import (
	"context"
	"regexp"
	"slices"
	"testing"

	"golang.org/x/sync/errgroup"
)

// This release founds a cluster together with a node of the release before. The founder goes back, too. Once the level
// is raised, the release before does not start any more, and leaves the data as it is.
func TestUnderLoadAClusterOfTwoReleasesStaysAtLevel1UntilItIsRaised(t *testing.T) {
	f := newFleet(t)
	var starts errgroup.Group
	for i, binary := range []string{f.today, f.today, *clusterBinary} {
		starts.Go(func() error { return f.tryStart(i+1, binary) })
	}
	if err := starts.Wait(); err != nil {
		t.Fatal(err)
	}
	l := startLoad(t, 3, f.address(1), f.address(2), f.address(3))
	l.awaitVoters(len(f.nodes))
	l.awaitLevel(1)
	if l.raiseLevel(t.Context(), 3) {
		t.Fatal("level 3 is accepted while a node does not know it")
	}
	f.replace(l, *clusterBinary, 1)
	f.replace(l, f.today, 1, 3)
	l.await("level 3 is accepted", func(ctx context.Context) bool { return l.raiseLevel(ctx, 3) })
	l.awaitLevel(3)
	l.goesOn()

	f.stop(3)
	// That release loads the metadata before it checks the level, so it may first find a format of level 3.
	rejected := regexp.MustCompile(`level 3 of firn\.version|version \d+ is not known to this program`)
	if err := f.tryStart(3, *clusterBinary); err == nil || !rejected.MatchString(err.Error()) {
		t.Errorf("the release before at level 3: %v", err)
	}
	f.start(f.today, 3)
	l.awaitReplicas()
	l.goesOn()
	l.end()
}

// A new single node can go back to the release before only if it was started at that release's level.
func TestANewSingleNodeGoesBackOnlyFromALowerInitialLevel(t *testing.T) {
	for initial, goesBack := range map[string]bool{"0": true, "1": true, "-1": false} {
		f := newFleet(t)
		alone := []string{"listeners=PLAINTEXT://" + f.address(1), "firn.object.store=" + f.setting(1, "firn.object.store")}
		f.settings[0] = append(slices.Clone(alone), "firn.initial.version="+initial)
		f.start(f.today, 1)
		l := startLoad(t, 1, f.address(1))
		l.goesOn()
		f.settings[0] = alone
		f.stop(1)
		if err := f.tryStart(1, *clusterBinary); (err == nil) != goesBack {
			t.Fatalf("the release before after firn.initial.version=%s: %v", initial, err)
		}
		if goesBack {
			l.goesOn()
			f.stop(1)
		}
		f.start(f.today, 1)
		l.goesOn()
		l.end()
	}
}
