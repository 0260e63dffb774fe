//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// A follower restarts in its leader's rack and never leaves the ISR. From then on the leader flushes before it
// acknowledges, as the controller assumes when the rack loses power.
func TestALeaderFlushesOnceAFollowerHasMovedIntoItsRack(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"controlled.shutdown.enable=false"}, func(c *testbed.Cluster) {
		c.Member(2).Settings, c.Member(3).Settings = []string{"broker.rack=a"}, []string{"broker.rack=b"}
		c.Begin(1)
		c.Begin(2, 3)
		c.CreateOn([]int{2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Member(3).Settings = []string{"broker.rack=a"}
		c.Restart(3)
		c.Sleep(5 * time.Second)
		if joined := total(c, "isrexpands_total"); joined != 0 {
			t.Fatalf("the follower left the ISR %v times", joined)
		}
		sent = append(sent, c.ProduceBatches("t", 0, 100, 100)...)
		c.Crash(machine.LoseAllUnsynced, 2, 3)
		c.Begin(2, 3)
		c.AwaitISR("t", 2, 3)
		if end := c.EndOf("t", 0); end != int64(len(sent)) {
			t.Errorf("%d records were acknowledged, one rack has lost power, and the log ends at %d", len(sent), end)
		}
	})
}
