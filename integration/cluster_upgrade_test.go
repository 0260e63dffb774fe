//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn/cluster/registration"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/metastore/command"
)

// nextRelease knows a level more than this one.
func nextRelease() []command.FeatureRange { return registration.FeaturesUpTo(testbed.NextLevel) }

// History 21: the next release on each node in turn, and this one again, under load. Everything opens, until the level
// is raised.
func TestReleasesComeAndGoUntilTheLevelIsRaised(t *testing.T) {
	inReplicated(t, 21, func(c *testbed.Cluster) {
		createReplicated(c, "t", 1)
		load := newLoad(c, "t")
		stop := follow(c.Clients, "t", 0, &load.ledger)
		replace := func(release []command.FeatureRange, ids ...int) {
			for _, id := range ids {
				c.Members[id].Features = release
				load.during("t", func() { c.Restart(id) })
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
		c.UpdateLevel(2, 1, testbed.FeatureDowngrade, "would become unreadable")
		load.during("t", func() { c.Stop(3) })
		c.Members[3].Features = nil
		c.Start(3)
		rejects(c, 3, fmt.Sprintf("uses level %d of firn.version", testbed.NextLevel), fmt.Sprint("supports 0 to ", testbed.NewestLevel))
		c.Members[3].Features = nextRelease()
		load.during("t", func() { c.Begin(3) })
		stop()
		records := c.Read("t", 0, 0)
		load.ledger.check(t, 0, records)
		expectOnceInOrder(t, records, load.sent)
		expectSameLogs(c, "t", 1)
	})
}

// A node that is a controller only has no registration that would say which levels it knows.
func TestTheLevelWaitsForNodesThatAreControllersOnly(t *testing.T) {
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
