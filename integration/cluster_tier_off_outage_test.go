//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// Only follower 1 has the old records on its disk. No replica may discard its log for a copy that needs the bucket.
func TestDisablingTieredStorageDuringABucketOutageKeepsTheISR(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1}, "t", tiered(map[string]string{"local.retention.ms": "-2", "min.insync.replicas": "2"}))
		c.batches("t", 0, 0, 600)
		c.sleep(30 * time.Second)
		c.moveReplicas("t", 0, 3, 2, 1)
		c.inSync("t")
		c.sleep(6 * time.Minute) // the preferred replica leads
		if starts := c.localStarts(); c.leaderOf("t", 0) != 3 || starts[1] == 0 || starts[2] == 0 {
			t.Fatalf("broker %d leads, and the local logs start at %v", c.leaderOf("t", 0), starts)
		}
		c.batches("t", 0, 600, 20)
		refuse := objectstore.Refuse()
		c.breakBucket(&refuse)
		defer c.breakBucket(nil)
		c.disableTier()
		c.sleep(10 * time.Minute)
		if p := c.partition("t"); len(p.ISR) < 3 {
			t.Errorf("all brokers are healthy, the ISR is %v, and broker 2 has %d bytes of the log", p.ISR, len(c.logOf(2, "t", 0)))
		}

		c.breakBucket(nil)
		c.within(5*time.Minute, "the remote segments are gone", func() bool { return c.offsetAt("t", 0, latestTiered) < 0 })
		c.inSync("t")
		if starts := c.localStarts(); starts != [3]int64{} {
			t.Errorf("after the outage the local logs start at %v", starts)
		}
	})
}
