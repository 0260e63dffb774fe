//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/metastore/command"
)

// olderRelease knows nothing but what a single node has always written.
func olderRelease() []command.FeatureRange {
	return []command.FeatureRange{{Name: testbed.FeatureName}}
}

// A node of an older release is told that it is too old before it is sent anything that it cannot read.
func TestAnOlderReleaseCannotJoin(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.BeginAt(command.Level1, 1, 2, 3)
		rejection := []string{"uses level 1 of firn.version", "supports 0 to 0", "run another release on that node"}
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

// A single node at level 0 writes what older releases read, until it gets company. That may be of no older release.
func TestTheLevelRisesWhenOthersJoin(t *testing.T) {
	testbed.InCluster(t, 2, 3, nil, func(c *testbed.Cluster) {
		c.Voters = []int{1}
		c.BeginAt(0, 1)
		c.Create(1, "alone")
		c.Stop(1)
		c.Voters = []int{1, 2, 3}
		c.Begin(1)
		c.Member(2).Features = olderRelease()
		c.Start(2)
		c.ExpectWaiting(2, 30*time.Second, "run another release on that node")
		if level := c.Level(1); level != 0 {
			t.Errorf("level %d, and nobody has joined", level)
		}
		c.Members[2].Features = nil
		c.Begin(2, 3)
		for _, id := range c.Running() {
			if level := c.Level(id); level != 1 {
				t.Errorf("node %d writes level %d", id, level)
			}
		}
		c.Member(4).Features = olderRelease()
		c.Start(4)
		c.ExpectWaiting(4, 30*time.Second, "run another release on that node")
		if !c.HasTopic(3, "alone") {
			t.Error("the topic of the single node is gone")
		}
	})
}
