//go:build integration

package quorum

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cluster/registration"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/metastore/command"
)

func TestFeatureLevelOfNewClusterIsHighestThatVotersSupport(t *testing.T) {
	for name, test := range map[string]struct {
		voters  int
		prepare func(c *testbed.Cluster)
		want    int16
	}{
		"one node":         {1, func(*testbed.Cluster) {}, testbed.NewestLevel},
		"three nodes":      {3, func(*testbed.Cluster) {}, testbed.NewestLevel},
		"an older voter":   {3, func(c *testbed.Cluster) { c.Member(3).Features = testbed.PreviousRelease() }, feature.Lowest},
		"an older founder": {3, func(c *testbed.Cluster) { c.Member(1).Features = testbed.PreviousRelease() }, feature.Lowest},
		"a newer founder":  {3, func(c *testbed.Cluster) { c.Member(1).Features = nextRelease() }, testbed.NewestLevel},
		"set on one voter": {3, func(c *testbed.Cluster) { c.Member(2).Settings = []string{"firn.initial.version=12"} }, feature.Lowest},
		"set on one node":  {1, func(c *testbed.Cluster) { c.Settings = []string{"firn.initial.version=12"} }, feature.Lowest},
	} {
		t.Run(name, func(t *testing.T) {
			testbed.InCluster(t, 1, test.voters, nil, func(c *testbed.Cluster) {
				test.prepare(c)
				c.Begin(c.Voters...)
				c.Create(1, "events")
				c.Sleep(time.Second)
				c.ExpectLevel(test.want)
				c.Settings = []string{"firn.initial.version=3"} // a value that is left in the file has no effect
				c.Restart(c.Voters...)
				c.ExpectLevel(test.want)
			})
		})
	}
}

func TestNoClusterIsCreatedBelowTheLowestLevel(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"firn.initial.version=11"}, func(c *testbed.Cluster) {
		c.Start(1)
		c.ExpectFailedStart(1, "firn.initial.version is 11", "feature levels 12 to 13")
	})
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Member(3).Features = olderRelease()
		c.Start(1, 2, 3)
		c.ExpectWaiting(1, 30*time.Second, "node 3 offers only feature level 11", "upgrade that node")
	})
}

func TestFeatureLevelMustBeSupportedByJoiningNode(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.Member(2).Features = testbed.PreviousRelease()
		c.Start(2)
		c.ExpectWaiting(2, 30*time.Second, fmt.Sprintf("uses level %d of firn.version", testbed.NewestLevel), "supports 0 to 12")
	})
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.BeginAt(feature.Lowest, 1)
		c.Member(2).Features = testbed.PreviousRelease()
		c.Begin(2)
		c.ExpectLevel(feature.Lowest)
		c.UpdateLevel(1, testbed.NewestLevel, testbed.FeatureUpgrade, "broker 2 supports levels 0 to 12")
		c.Members[2].Features = nil
		c.Restart(2)
		c.ExpectLevel(feature.Lowest)
		c.RaiseLevel(testbed.NewestLevel)
	})
}

// A single node at the newest level becomes a full member of the cluster that grows from it.
func TestFeatureLevelNewestLetsSingleNodeGrowWithoutRestart(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"default.replication.factor=2"}, func(c *testbed.Cluster) {
		c.Begin(1)
		c.ExpectLevel(testbed.NewestLevel)
		if _, err := c.Admin().CreateTopic(c.Ctx(), 1, -1, nil, "two"); !errors.Is(err, kerr.InvalidReplicationFactor) {
			t.Errorf("two replicas on a single node: %v", err)
		}
		c.CreateOn([]int{1}, "t", nil)
		sent := c.ProduceBatches("t", 0, 0, 10)
		c.CoordinatorOf("g")
		c.ExpectHealth(1)

		c.Begin(2, 3)
		c.Within(time.Minute, "__consumer_offsets has three in-sync replicas", func() bool {
			return len(c.Partition("__consumer_offsets").ISR) == 3
		})
		c.MoveReplicas("t", 0, 2, 1)
		c.AwaitISR("t", 1, 2)
		c.Crash(machine.LoseNothing, 2)
		c.AwaitISR("t", 1)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
		c.ExpectLevel(testbed.NewestLevel)
	})
}

// Restore and feature level: the restored cluster has the checkpoint's level.
func TestFeatureLevelSurvivesRestore(t *testing.T) {
	for _, test := range []struct {
		voters int
		level  int16
	}{{1, feature.Lowest}, {1, testbed.NewestLevel}, {3, feature.Lowest}, {3, testbed.NewestLevel}} {
		testbed.InCluster(t, 1, test.voters, nil, func(c *testbed.Cluster) {
			c.BeginAt(test.level, c.Voters...)
			c.CreateTopic("events", 1, testbed.Tiered(nil))
			sent := c.ProduceBatches("events", 0, 0, 300)
			c.Sleep(3 * time.Minute)
			c.Crash(machine.LoseAllUnsynced, c.Voters...)
			c.Wipe(c.Voters...)
			c.Settings = []string{fmt.Sprint("firn.initial.version=", feature.Lowest+testbed.NewestLevel-test.level)} // which a restore ignores
			restored := c.Restore(1, firn.RestoreOptions{}).Topics[0].Partitions[0].End
			c.Begin(c.Voters...)
			c.ExpectLevel(test.level)
			testbed.ExpectSame(t, c.ReadTo("events", 0, 0, restored), sent[:restored])
		})
	}
}

func TestFeatureLevelThatIsNotRaisedAppearsInHealth(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		expect := func(words string) {
			t.Helper()
			said := c.ExpectHealth(1, "feature_level")
			want := []string{words, fmt.Sprint("--raise ", testbed.NewestLevel)}
			for _, text := range want {
				if !strings.Contains(said, text) {
					t.Errorf("health does not say %q: %s", text, said)
				}
			}
		}
		c.Member(3).Features = testbed.PreviousRelease()
		c.Begin(1, 2, 3)
		c.Sleep(5 * time.Second)
		expect("Upgrade broker 3.")
		c.Members[3].Features = nil
		c.Restart(3)
		c.Sleep(5 * time.Second)
		expect(fmt.Sprint("all its brokers support level ", testbed.NewestLevel))
		c.RaiseLevel(testbed.NewestLevel)
		c.ExpectHealth(1)
	})
}

// olderRelease supports no level at which this release serves.
func olderRelease() []command.FeatureRange { return registration.FeaturesUpTo(feature.Lowest - 1) }

// A node of an older release is told that it is too old before it is sent anything that it cannot read.
func TestFeatureLevelRejectsOlderRelease(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.BeginAt(feature.Lowest, 1, 2, 3)
		rejection := []string{"uses level 12 of firn.version", "supports 0 to 11", "run another release on that node"}
		c.Member(4).Features = olderRelease()
		c.Start(4)
		c.ExpectWaiting(4, 30*time.Second, rejection...)

		c.Crash(machine.LoseAllUnsynced, 3) // a voter that has lost its disks joins like any other node
		c.Wipe(3)
		c.Members[3].Features = olderRelease()
		c.Start(3)
		c.ExpectWaiting(3, 30*time.Second, rejection...)
		c.AwaitVoters(1, 2, 3)
		c.Members[3].Features, c.Members[4].Features = nil, nil
		c.Begin(3, 4)
		c.Create(4, "events")
		c.Agree()
	})
}

// nextRelease knows a level more than this one.
func nextRelease() []command.FeatureRange { return registration.FeaturesUpTo(testbed.NextLevel) }

// The next release on each node in turn, and this one again, under load. Everything opens, until the level
// is raised.
func TestFeatureLevelAllowsDowngradesUntilRaised(t *testing.T) {
	testbed.InReplicated(t, 21, func(c *testbed.Cluster) {
		c.CreateReplicated("t", 1)
		load := c.NewLoad()
		stop := c.Follow("t", 0, &load.Ledger)
		replace := func(release []command.FeatureRange, ids ...int) {
			for _, id := range ids {
				c.Members[id].Features = release
				load.During("t", func() { c.Restart(id) })
				c.AwaitInSync("t")
			}
		}
		replace(nextRelease(), 1, 2)
		c.UpdateLevel(1, testbed.NextLevel, testbed.FeatureUpgrade, fmt.Sprint("supports levels 0 to ", testbed.NewestLevel))
		replace(nextRelease(), 3)
		if level := c.Level(1); level != testbed.NewestLevel {
			t.Fatalf("level %d, and nobody has raised it", level)
		}
		replace(nil, 3, 1, 2)
		replace(nextRelease(), 1, 2, 3)

		c.UpdateLevel(2, testbed.NextLevel, testbed.FeatureUpgrade)
		c.UpdateLevel(2, feature.Lowest, testbed.FeatureDowngrade, "would become unreadable")
		load.During("t", func() { c.Stop(3) })
		c.Members[3].Features = nil
		c.Start(3)
		c.ExpectFailedStart(3, fmt.Sprintf("at level %d of firn.version", testbed.NextLevel), fmt.Sprint("supports only up to ", testbed.NewestLevel))
		c.Members[3].Features = nextRelease()
		load.During("t", func() { c.Begin(3) })
		stop()
		records := c.Read("t", 0, 0)
		load.Ledger.Check(t, 0, records)
		testbed.ExpectOnceInOrder(t, records, load.Sent)
		c.ExpectSameLogs("t", 1)
	})
}

func TestFeatureLevelStopsADedicatedControllerThatLacksIt(t *testing.T) {
	testbed.InCluster(t, 3, 3, nil, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1, 2, 3}, 4)
		for id := 1; id <= 4; id++ {
			c.Member(id).Features = nextRelease()
		}
		c.BeginAt(testbed.NextLevel, 1, 2, 3, 4)
		c.Stop(3)
		c.Members[3].Features = nil
		c.Start(3)
		c.ExpectFailedStart(3, fmt.Sprintf("at level %d of firn.version", testbed.NextLevel), "run a newer release")
		c.Members[3].Features = nextRelease()
		c.Begin(3)
		c.Stop(1) // the majority now needs the vote of node 3
		c.Sleep(10 * time.Second)
		c.Create(4, "events")
	})
}

// A node that is a controller only has no registration that would say which levels it knows.
func TestFeatureLevelWaitsForDedicatedControllers(t *testing.T) {
	testbed.InCluster(t, 3, 3, nil, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1, 2, 3}, 4)
		for id := 1; id <= 4; id++ {
			c.Member(id).Features = nextRelease()
		}
		c.BeginAt(testbed.NewestLevel, 1, 2, 3, 4)
		behind := c.ControllerOf(4)%3 + 1
		c.Stop(behind)
		c.Sleep(10 * time.Second)
		c.UpdateLevel(4, testbed.NextLevel, testbed.FeatureUpgrade, "has not recently reported")
		c.Members[behind].Features = nil
		c.Begin(behind)
		c.Sleep(2 * time.Second)
		c.UpdateLevel(4, testbed.NextLevel, testbed.FeatureUpgrade, "does not support it")
		c.Members[behind].Features = nextRelease()
		c.Restart(behind)
		c.Sleep(2 * time.Second)
		c.UpdateLevel(4, testbed.NextLevel, testbed.FeatureUpgrade)
		if level := c.Level(4); level != testbed.NextLevel {
			t.Errorf("level %d", level)
		}
	})
}
