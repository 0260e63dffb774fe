//go:build release

package upgrade

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/feature"
)

// olderLevel is the highest feature level of olderBinary.
const olderLevel = feature.Lowest - 1

// sessionTimeout is the default of broker.session.timeout.ms. A new leader waits that long before it raises the level.
const sessionTimeout = 9 * time.Second

// startOlder starts three nodes of release 0.7 under load.
func startOlder(t *testing.T) (*fleet, *load) {
	f := newFleet(t)
	f.start(*olderBinary, 1, 2, 3)
	l := startLoad(t, 3, f.address(1), f.address(2), f.address(3))
	l.awaitVoters(len(f.nodes))
	l.awaitReplicas()
	l.expectLevel(olderLevel)
	return f, l
}

// With two new nodes of three, one of them can lead the quorum.
func TestBesideOlderNodesANodeWaitsAndChangesNothing(t *testing.T) {
	f, l := startOlder(t)
	for _, step := range []struct {
		waiting []int
		older   string
	}{{[]int{3}, `1\b.*\b2`}, {[]int{1, 2}, `3`}} {
		before := map[int]map[string][sha256.Size]byte{}
		for _, id := range step.waiting {
			f.stop(id)
			before[id] = f.logFiles(id)
			must(t, f.spawn(id, f.today))
		}
		f.expectWaiting(l.user, namesOlder(step.older), step.waiting...)
		if len(step.waiting) == 1 {
			l.goesOn()
		} else {
			l.await("the older node leads", func(context.Context) bool { return l.controller() == 3 })
		}
		for _, id := range step.waiting {
			f.stop(id)
			f.expectLogFiles(id, before[id])
			f.start(*olderBinary, id)
		}
		l.expectServingAt(olderLevel)
	}
	l.end()
}

// No older voter can take over, and only the heartbeats and reports of the brokers show their release.
func TestDedicatedControllersWaitForOlderBrokers(t *testing.T) {
	for _, controllers := range [][]int{{3}, {3, 4, 5}} {
		t.Run(fmt.Sprint(len(controllers), " controllers"), func(t *testing.T) {
			f := newFleetOf(t, 2+len(controllers))
			f.dedicate(controllers)
			all := append([]int{1, 2}, controllers...)
			f.start(*olderBinary, all...)
			l := startLoad(t, 2, f.address(1), f.address(2))
			l.awaitVoters(len(controllers))

			f.stopTogether(controllers...)
			for _, id := range controllers {
				must(t, f.spawn(id, f.today))
			}
			f.expectWaiting(l.user, namesOlder(`1\b.*\b2`), controllers...)
			f.stopTogether(controllers...)
			f.start(*olderBinary, controllers...)
			l.expectServingAt(olderLevel)

			f.stopTogether(1, 2)
			f.stopTogether(controllers...)
			f.start(f.today, all...)
			l.expectServingAt(feature.Lowest)
			l.end()
		})
	}
}

func TestOlderNodesThatAreAllStoppedAreUpgradedWithoutACommand(t *testing.T) {
	f, l := startOlder(t)
	f.stopTogether(1, 2, 3)
	f.start(f.today, 1, 2, 3)
	l.expectServingAt(feature.Lowest)
	f.expectHealth(l.user, 1, "")
	f.replace(l, *latestBinary, 1) // which supports that level
	l.end()
}

func TestUnderALeaderOfTheLatestReleaseANodeWaitsForTheRaise(t *testing.T) {
	f, l := startOlder(t)
	f.replace(l, *latestBinary, 1, 2, 3)
	f.stop(3)
	must(t, f.spawn(3, f.today))
	const raise = "cluster feature-level -b HOST:PORT --raise 12"
	f.expectWaiting(l.user, regexp.MustCompile("firn "+raise), 3)
	l.expectLevel(olderLevel)
	l.command(f.today, "", strings.Replace(raise, "-b HOST:PORT", "", 1))
	must(t, f.nodes[2].AwaitReady(t.Context()))
	l.expectServingAt(feature.Lowest)
	l.end()
}

// A frozen process stands for a partitioned one: it has its logs open when it learns of the raise.
func TestAnOlderNodeThatReturnsAfterTheRaiseStopsWithoutDamage(t *testing.T) {
	for _, away := range []string{"frozen", killed} {
		t.Run(away, func(t *testing.T) {
			f, l := startOlder(t)
			if away == killed {
				f.nodes[2].Kill()
			} else {
				must(t, syscall.Kill(f.nodes[2].PID, syscall.SIGSTOP))
			}
			l.awaitWrites() // the group may wait for a frozen coordinator
			f.stopTogether(1, 2)
			f.start(f.today, 1, 2)
			l.awaitWrites()

			if away == killed {
				must(t, f.spawn(3, *olderBinary))
			} else {
				must(t, syscall.Kill(f.nodes[2].PID, syscall.SIGCONT))
			}
			f.expectStopped(3)

			f.start(f.today, 3)
			l.expectServingAt(feature.Lowest)
			l.move(3) // the last read of these partitions uses only that node's replicas
			l.command(f.today, "", "tier verify --depth data")
			l.end()
		})
	}
}

func TestAnOlderDedicatedControllerStopsAndVotesAgainWithThisRelease(t *testing.T) {
	f := newFleetOf(t, 4)
	f.dedicate([]int{2, 3, 4})
	f.start(*olderBinary, 1, 2, 3, 4)
	l := startLoad(t, 1, f.address(1))
	l.awaitVoters(3)
	f.stop(1)
	f.stopTogether(2, 3, 4)
	f.start(f.today, 1, 2, 3)
	for range 2 { // the second time, it has applied the upgrade's entries
		must(t, f.spawn(4, *olderBinary))
		f.expectStopped(4)
		f.start(f.today, 4)
		f.stop(4)
	}
	f.start(f.today, 4)
	f.stop(2)
	l.create("with-its-vote")
	l.expectServingAt(feature.Lowest)
	l.end()
}

// expectStopped waits until an older node has ended, at an entry of the metadata log or after a rejected heartbeat.
func (f *fleet) expectStopped(id int) {
	f.t.Helper()
	select {
	case <-f.nodes[id-1].Done():
	case <-time.After(patience):
		f.t.Fatal("the older node still runs")
	}
	said := f.nodes[id-1].Tail()
	explains := strings.Contains(said, "is not supported by release 0.7") || strings.Contains(said, feature.Name)
	if !explains || strings.Contains(said, "goroutine ") {
		f.t.Errorf("the older node has ended with:\n%s", said)
	}
}

// expectServingAt waits until all replicas are in sync and the load continues, and checks the feature level.
func (l *load) expectServingAt(level int16) {
	l.t.Helper()
	l.awaitReplicas()
	l.goesOn()
	l.expectLevel(level)
}

// namesOlder matches the message that lists the older nodes.
func namesOlder(ids string) *regexp.Regexp { return regexp.MustCompile(`nodes?\W+` + ids + `\b`) }

// expectWaiting checks that one of some nodes gives a reason to wait, and that none of them starts or ends.
func (f *fleet) expectWaiting(u *user, reason *regexp.Regexp, ids ...int) {
	f.t.Helper()
	printed := func() (all string) {
		for _, id := range ids {
			text, err := os.ReadFile(filepath.Join(f.nodes[id-1].Dir, "firn.out"))
			must(f.t, err)
			all += string(text)
		}
		return all
	}
	u.await("a node says "+reason.String(), func(context.Context) bool { return reason.MatchString(printed()) })
	<-time.After(2 * sessionTimeout)
	f.t.Log(printed())
	for _, id := range ids {
		select {
		case <-f.nodes[id-1].Done():
			f.t.Fatalf("node %d has ended", id)
		default:
		}
	}
	if strings.Contains(printed(), " is ready") {
		f.t.Fatal("a node has started")
	}
}

// dedicate makes some nodes the only controllers, and the others only brokers.
func (f *fleet) dedicate(controllers []int) {
	var voters []string
	for _, id := range controllers {
		_, address, _ := strings.Cut(f.setting(id, "listeners"), "CONTROLLER://")
		voters = append(voters, fmt.Sprint(id, "@", address))
	}
	for i := range f.settings {
		client, controller, _ := strings.Cut(f.setting(i+1, "listeners"), ",")
		role := []string{"process.roles=broker", "listeners=" + client}
		if slices.Contains(controllers, i+1) {
			role = []string{"process.roles=controller", "listeners=" + controller}
		}
		f.settings[i] = slices.Concat(f.settings[i], role, []string{"controller.quorum.voters=" + strings.Join(voters, ",")})
	}
}

func (f *fleet) stopTogether(ids ...int) {
	f.t.Helper()
	var stops errgroup.Group
	for _, id := range ids {
		stops.Go(f.nodes[id-1].Stop)
	}
	must(f.t, stops.Wait())
}

// logFiles returns the digests of the files in a node's log directories.
func (f *fleet) logFiles(id int) map[string][sha256.Size]byte {
	f.t.Helper()
	files := map[string][sha256.Size]byte{}
	for _, dir := range f.logDirs(id) {
		must(f.t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			content, err := os.ReadFile(path)
			files[path] = sha256.Sum256(content)
			return err
		}))
	}
	return files
}

func (f *fleet) expectLogFiles(id int, want map[string][sha256.Size]byte) {
	f.t.Helper()
	if got := f.logFiles(id); len(got) == 0 || !maps.Equal(got, want) {
		f.t.Errorf("the log directories of node %d have changed", id)
	}
}
