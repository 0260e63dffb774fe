//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Broker 1 has other records than the bucket from offset 20, and no leader from which it could learn that.
func TestLocalRetentionKeepsRecordsThatContradictTheBucket(t *testing.T) {
	testbed.BesideController(t, []string{"firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", testbed.Tiered(map[string]string{"min.insync.replicas": "1", "local.retention.ms": "1"}))
		elect := func(broker int) {
			c.Begin(broker)
			c.Sleep(10 * time.Minute)
			testbed.Must(t, c.Elect(kadm.ElectLiveReplica, "t"))
			c.Sleep(20 * time.Second)
		}
		sent := c.ProduceBatches("t", 0, 0, 20)
		c.Sleep(time.Minute)
		c.Stop(2)
		c.BreakBucket(new(objectstore.Refuse()))
		c.ProduceBatches("t", 0, 1000, 20)
		c.Sleep(time.Minute)
		c.Stop(1)
		elect(2)
		sent = append(sent, c.ProduceBatches("t", 0, 20, 20)...)
		c.Stop(2)
		elect(1)
		c.ProduceBatches("t", 0, 2000, 20)
		c.Stop(1)
		c.BreakBucket(nil)
		elect(2)
		c.Within(time.Minute, "all records are uploaded", func() bool { return c.TierOfT().End == 40 })
		c.Stop(2)

		elect(1)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}
