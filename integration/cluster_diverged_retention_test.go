//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/tiering/objectstore"
)

// Broker 1 has other records than the bucket from offset 20, and no leader from which it could learn that.
func TestLocalRetentionKeepsRecordsThatContradictTheBucket(t *testing.T) {
	besideController(t, []string{"firn.tier.roll.ms=2000"}, func(c *cluster) {
		c.createOn([]int{1, 2}, "t", tiered(map[string]string{"min.insync.replicas": "1", "local.retention.ms": "1"}))
		elect := func(broker int) {
			c.begin(broker)
			c.sleep(10 * time.Minute)
			must(t, c.elect(kadm.ElectLiveReplica, "t"))
			c.sleep(20 * time.Second)
		}
		sent := c.batches("t", 0, 0, 20)
		c.sleep(time.Minute)
		c.stop(2)
		c.breakBucket(new(objectstore.Refuse()))
		c.batches("t", 0, 1000, 20)
		c.sleep(time.Minute)
		c.stop(1)
		elect(2)
		sent = append(sent, c.batches("t", 0, 20, 20)...)
		c.stop(2)
		elect(1)
		c.batches("t", 0, 2000, 20)
		c.stop(1)
		c.breakBucket(nil)
		elect(2)
		c.within(time.Minute, "all records are uploaded", func() bool { return c.tierOfT().End == 40 })
		c.stop(2)

		elect(1)
		expectSame(t, c.read("t", 0, 0), sent)
	})
}
