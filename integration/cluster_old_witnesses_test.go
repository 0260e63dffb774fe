//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// After a power loss a partition waits only for the replicas that were in sync last.

// docs/guides/troubleshooting.md: after all nodes lost power, "a partition waits for all its in-sync replicas".
func TestAPowerCutDoesNotWaitForABrokerThatLeftLongBefore(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		createReplicated(c, "t", 1)
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Crash(machine.LoseSome, 3) // for good
		c.AwaitISR("t", 1, 2)
		sent = append(sent, c.ProduceBatches("t", 0, 100, 100)...)
		c.Sleep(10 * time.Minute)
		c.Crash(machine.LoseSome, 1, 2)
		c.Begin(1, 2)
		c.Sleep(10 * time.Minute)
		if p := c.Partition("t"); p.Leader < 0 {
			t.Fatalf("ten minutes after both replicas that were in sync have come back, nobody leads: %+v", p)
		}
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// docs/reference/guarantees.md: the last leader is enough if it flushed before it acknowledged. One machine loses
// power here.
func TestTheLastLeaderIsEnoughAlthoughItWasTheController(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3, 4)
		leader := c.Controller()
		c.CreateOn([]int{leader, 4}, "t", map[string]string{"min.insync.replicas": "1"})
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Crash(machine.LoseSome, 4) // for good
		c.AwaitISR("t", int32(leader))
		sent = append(sent, c.ProduceBatches("t", 0, 100, 100)...)
		c.Sleep(10 * time.Minute)
		c.Crash(machine.LoseSome, leader)
		c.Sleep(time.Minute)
		c.Begin(leader)
		c.Sleep(10 * time.Minute)
		if p := c.Partition("t"); p.Leader < 0 {
			t.Fatalf("ten minutes after the only replica in sync has come back, nobody leads: %+v", p)
		}
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}
