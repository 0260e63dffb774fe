//go:build integration

package integration

import (
	"testing"
	"time"
)

// A follower restarts in its leader's rack and never leaves the ISR. From then on the leader flushes before it
// acknowledges, as the controller assumes when the rack loses power.
func TestALeaderFlushesOnceAFollowerHasMovedIntoItsRack(t *testing.T) {
	inCluster(t, 1, 1, []string{"controlled.shutdown.enable=false"}, func(c *cluster) {
		c.member(2).settings, c.member(3).settings = []string{"broker.rack=a"}, []string{"broker.rack=b"}
		c.begin(1)
		c.begin(2, 3)
		c.createOn([]int{2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		sent := c.batches("t", 0, 0, 100)
		c.member(3).settings = []string{"broker.rack=a"}
		c.restart(3)
		c.sleep(5 * time.Second)
		if joined := c.total("isrexpands_total"); joined != 0 {
			t.Fatalf("the follower left the ISR %v times", joined)
		}
		sent = append(sent, c.batches("t", 0, 100, 100)...)
		c.crash(loseAllUnsynced, 2, 3)
		c.begin(2, 3)
		c.awaitISR("t", 2, 3)
		if end := c.endOf("t", 0); end != int64(len(sent)) {
			t.Errorf("%d records were acknowledged, one rack has lost power, and the log ends at %d", len(sent), end)
		}
	})
}
