//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// The id of each failed upload stays in the metadata until the bucket is back, so retries must not reserve new ones.
func TestTheMetadataDoesNotGrowWhileTheBucketIsAway(t *testing.T) {
	quiet := []string{"log.retention.check.interval.ms=300000", "remote.log.manager.task.interval.ms=30000"}
	testbed.InCluster(t, 1, 1, quiet, func(c *testbed.Cluster) {
		c.Begin(1)
		const partitions = 10
		c.CreateTopic("t", partitions, testbed.Tiered(nil))
		c.Sleep(time.Minute)
		refuse := objectstore.Refuse()
		c.BreakBucket(&refuse)
		defer c.BreakBucket(nil)
		for partition := range int32(partitions) {
			c.ProduceBatches("t", partition, 0, 700)
		}
		c.Sleep(time.Hour)
		before := total(c, "tier_gc_pending")
		c.Sleep(time.Hour)
		if after := total(c, "tier_gc_pending"); after > before+16*partitions {
			t.Errorf("%d partitions have %v pieces of garbage after an hour, and %v after two", partitions, before, after)
		}
		c.BreakBucket(nil)
		c.Within(2*time.Minute, "uploads resume", func() bool { return c.OffsetAt("t", partitions-1, testbed.LatestTiered) > 500 })
	})
}
