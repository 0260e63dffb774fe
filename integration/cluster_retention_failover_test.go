//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Replicas roll at different offsets, so a new leader has in one local segment what the bucket has in several objects.
// retention.bytes counts those bytes once.
func TestANewLeaderRetainsAsManyBytesAsTheOldOne(t *testing.T) {
	testbed.BesideController(t, []string{"firn.tier.roll.ms=10000", "firn.tier.merge.bytes=0"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{
			"remote.storage.enable": "true", "retention.ms": "-1", "retention.bytes": "100000", "min.insync.replicas": "2",
		})
		end := 0
		for i := range 16 { // 13 kB each time, and an object of each
			if i == 11 {
				c.Stop(2) // a follower that keeps up rolls where its leader does
			}
			end += len(c.ProduceBatches("t", 0, end, 100))
			c.Sleep(15 * time.Second)
		}
		refuse := objectstore.Refuse() // the last records stay local
		c.BreakBucket(&refuse)
		end += len(c.ProduceBatches("t", 0, end, 20))
		c.Begin(2)
		c.AwaitInSync("t")
		start := c.OffsetAt("t", 0, testbed.Earliest)
		c.Stop(1) // in order, as in a rolling restart
		c.Sleep(10 * time.Second)
		c.BreakBucket(nil)
		c.Sleep(time.Minute)
		if now := c.OffsetAt("t", 0, testbed.Earliest); now != start {
			t.Errorf("the log had the offsets [%d, %d). Nothing was written since, and under the next leader it has [%d, %d)",
				start, end, now, end)
		}
	})
}

func TestUncommittedRecordsDoNotCountTowardsRetentionBytes(t *testing.T) {
	for _, remote := range []string{"false", "true"} {
		t.Run("tiered "+remote, func(t *testing.T) {
			testbed.BesideController(t, nil, func(c *testbed.Cluster) {
				c.CreateOn([]int{1, 2}, "t", map[string]string{
					"remote.storage.enable": remote, "retention.bytes": "20000", "internal.segment.bytes": "5000",
					"min.insync.replicas": "2",
				})
				committed := len(c.ProduceBatches("t", 0, 0, 100))
				c.Stop(2)
				for first := committed; first < 500; first += 10 {
					toLeader(c, first)
				}
				c.Sleep(10 * time.Minute)
				if start := c.OffsetAt("t", 0, testbed.Earliest); start != 0 {
					t.Errorf("the log starts at %d, although only %d records are committed", start, committed)
				}
				c.Begin(2)
				c.Within(10*time.Minute, "the records count once they are committed", func() bool {
					return c.OffsetAt("t", 0, testbed.Earliest) > int64(committed)
				})
			})
		})
	}
}

// The follower gets the whole batch, and no later response mentions the quiet partition.
func TestAFollowerThatFlushesAdoptsALogStartWithinABatch(t *testing.T) {
	testbed.InCluster(t, 1, 0, []string{"firn.log.flush.policy=group"}, func(c *testbed.Cluster) {
		c.Voters, c.Brokers, c.LogSyncs = []int{4}, []string{testbed.Address(4)}, time.Millisecond
		c.Begin(1, 2, 3, 4)
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"remote.storage.enable": "false"})
		c.Stop(2)
		c.ProduceBatches("t", 0, 0, 40)
		var below kadm.Offsets
		below.AddOffset("t", 0, 30, -1)
		c.Must(testbed.Try(c.Admin().DeleteRecords(c.Ctx(), below)).OrFail(c.T).Error())
		c.Begin(2)
		c.AwaitInSync("t")
		c.Sleep(5 * time.Second)
		c.Stop(1)
		if start := c.OffsetAt("t", 0, testbed.Earliest); start != 30 {
			t.Errorf("the new leader starts at %d, want 30", start)
		}
	})
}
