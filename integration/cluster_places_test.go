//go:build integration

package integration

import "testing"

// History 9: one of two replicas is long dead, so the disk of the other is the only copy: what is acknowledged is on it.
// It loses its power, and leads again by itself with all of that.
func TestTheLastReplicaWaitsForItsDisk(t *testing.T) {
	inPair(t, "1", func(c *cluster) {
		sent := c.batches("t", 0, 0, 40)
		c.crash(loseNothing, 3)
		c.awaitISR("t", 2)
		sent = append(sent, c.batches("t", 0, 40, 40)...)
		c.crash(loseAllUnsynced, 2)
		c.begin(2)
		c.awaitISR("t", 2)
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// History 10: one of two replicas stops in order, and the other loses power a moment later.
func TestAStopInOrderIsNoLoss(t *testing.T) {
	for name, stops := range map[string]int{"the leader stops": 2, "the follower stops": 3} {
		t.Run(name, func(t *testing.T) {
			inPair(t, "1", func(c *cluster) {
				sent := c.batches("t", 0, 0, 40)
				c.stop(stops)
				other := c.others(1)[0]
				c.crash(loseAllUnsynced, other)
				c.begin(other)
				c.awaitISR("t", int32(other))
				expectSame(t, c.read("t", 0, 0), sent)
			})
		})
	}
}

// A rack is one thing: all replicas are in it, and it loses power.
func TestARackLosesPowerAndNothingElse(t *testing.T) {
	inCluster(t, 1, 3, []string{"broker.rack=one"}, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createReplicated("t", 1)
		sent := c.batches("t", 0, 0, 100)
		c.crash(loseAllUnsynced, 1, 2, 3)
		c.begin(1, 2, 3)
		c.inSync("t")
		expectSame(t, c.read("t", 0, 0), sent)
	})
}
