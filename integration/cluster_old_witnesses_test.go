//go:build integration

package integration

import (
	"testing"
	"time"
)

// After a power loss a partition waits only for the replicas that were in sync last.

// docs/guides/troubleshooting.md: after all nodes lost power, "a partition waits for all its in-sync replicas".
func TestAPowerCutDoesNotWaitForABrokerThatLeftLongBefore(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.createReplicated("t", 1)
		sent := c.batches("t", 0, 0, 100)
		c.crash(loseSome, 3) // for good
		c.awaitISR("t", 1, 2)
		sent = append(sent, c.batches("t", 0, 100, 100)...)
		c.sleep(10 * time.Minute)
		c.crash(loseSome, 1, 2)
		c.begin(1, 2)
		c.sleep(10 * time.Minute)
		if p := c.partition("t"); p.Leader < 0 {
			t.Fatalf("ten minutes after both replicas that were in sync have come back, nobody leads: %+v", p)
		}
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// docs/reference/guarantees.md: the last leader is enough if it flushed before it acknowledged. One machine loses
// power here.
func TestTheLastLeaderIsEnoughAlthoughItWasTheController(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3, 4)
		leader := c.controller()
		c.createOn([]int{leader, 4}, "t", map[string]string{"min.insync.replicas": "1"})
		sent := c.batches("t", 0, 0, 100)
		c.crash(loseSome, 4) // for good
		c.awaitISR("t", int32(leader))
		sent = append(sent, c.batches("t", 0, 100, 100)...)
		c.sleep(10 * time.Minute)
		c.crash(loseSome, leader)
		c.sleep(time.Minute)
		c.begin(leader)
		c.sleep(10 * time.Minute)
		if p := c.partition("t"); p.Leader < 0 {
			t.Fatalf("ten minutes after the only replica in sync has come back, nobody leads: %+v", p)
		}
		expectSame(t, c.read("t", 0, 0), sent)
	})
}
