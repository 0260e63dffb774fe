//go:build integration

package integration

import (
	"testing"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// History 9: one of two replicas is long dead, so the disk of the other is the only copy: what is acknowledged is on it.
// It loses its power, and leads again by itself with all of that.
func TestTheLastReplicaWaitsForItsDisk(t *testing.T) {
	inPair(t, "1", func(c *testbed.Cluster) {
		sent := c.ProduceBatches("t", 0, 0, 40)
		c.Crash(machine.LoseNothing, 3)
		c.AwaitISR("t", 2)
		sent = append(sent, c.ProduceBatches("t", 0, 40, 40)...)
		c.Crash(machine.LoseAllUnsynced, 2)
		c.Begin(2)
		c.AwaitISR("t", 2)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// History 10: one of two replicas stops in order, and the other loses power a moment later.
func TestAStopInOrderIsNoLoss(t *testing.T) {
	for name, stops := range map[string]int{"the leader stops": 2, "the follower stops": 3} {
		t.Run(name, func(t *testing.T) {
			inPair(t, "1", func(c *testbed.Cluster) {
				sent := c.ProduceBatches("t", 0, 0, 40)
				c.Stop(stops)
				other := c.Others(1)[0]
				c.Crash(machine.LoseAllUnsynced, other)
				c.Begin(other)
				c.AwaitISR("t", int32(other))
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
			})
		})
	}
}

// A rack is one thing: all replicas are in it, and it loses power.
func TestARackLosesPowerAndNothingElse(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"broker.rack=one"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		createReplicated(c, "t", 1)
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Begin(1, 2, 3)
		c.AwaitInSync("t")
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}
