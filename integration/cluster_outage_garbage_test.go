//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// The id of each failed upload stays in the metadata until the bucket is back, so retries must not reserve new ones.
func TestTheMetadataDoesNotGrowWhileTheBucketIsAway(t *testing.T) {
	quiet := []string{"log.retention.check.interval.ms=300000", "remote.log.manager.task.interval.ms=30000"}
	inCluster(t, 1, 1, quiet, func(c *cluster) {
		c.begin(1)
		const partitions = 10
		c.createTopic("t", partitions, tiered(nil))
		c.sleep(time.Minute)
		refuse := objectstore.Refuse()
		c.breakBucket(&refuse)
		defer c.breakBucket(nil)
		for partition := range int32(partitions) {
			c.batches("t", partition, 0, 700)
		}
		c.sleep(time.Hour)
		before := c.total("tier_gc_pending")
		c.sleep(time.Hour)
		if after := c.total("tier_gc_pending"); after > before+16*partitions {
			t.Errorf("%d partitions have %v pieces of garbage after an hour, and %v after two", partitions, before, after)
		}
		c.breakBucket(nil)
		c.within(2*time.Minute, "uploads resume", func() bool { return c.offsetAt("t", partitions-1, latestTiered) > 500 })
	})
}
