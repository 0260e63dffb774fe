//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/tiering/objectstore"
)

// Replicas roll at different offsets, so a new leader has in one local segment what the bucket has in several objects.
// retention.bytes counts those bytes once.
func TestANewLeaderRetainsAsManyBytesAsTheOldOne(t *testing.T) {
	besideController(t, []string{"firn.tier.roll.ms=10000", "firn.tier.merge.bytes=0"}, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", map[string]string{
			"remote.storage.enable": "true", "retention.ms": "-1", "retention.bytes": "100000", "min.insync.replicas": "2",
		})
		end := 0
		for i := range 16 { // 13 kB each time, and an object of each
			if i == 11 {
				c.stop(2) // a follower that keeps up rolls where its leader does
			}
			end += len(c.batches("t", 0, end, 100))
			c.sleep(15 * time.Second)
		}
		refuse := objectstore.Refuse() // the last records stay local
		c.breakBucket(&refuse)
		end += len(c.batches("t", 0, end, 20))
		c.begin(2)
		c.inSync("t")
		start := c.offsetAt("t", 0, earliest)
		c.stop(1) // in order, as in a rolling restart
		c.sleep(10 * time.Second)
		c.breakBucket(nil)
		c.sleep(time.Minute)
		if now := c.offsetAt("t", 0, earliest); now != start {
			t.Errorf("the log had the offsets [%d, %d). Nothing was written since, and under the next leader it has [%d, %d)",
				start, end, now, end)
		}
	})
}

func TestUncommittedRecordsDoNotCountTowardsRetentionBytes(t *testing.T) {
	for _, remote := range []string{"false", "true"} {
		t.Run("tiered "+remote, func(t *testing.T) {
			besideController(t, nil, func(c *cluster) {
				c.createOn([]int{1, 2}, "t", map[string]string{
					"remote.storage.enable": remote, "retention.bytes": "20000", "internal.segment.bytes": "5000",
					"min.insync.replicas": "2",
				})
				committed := len(c.batches("t", 0, 0, 100))
				c.stop(2)
				for first := committed; first < 500; first += 10 {
					c.toLeader(first)
				}
				c.sleep(10 * time.Minute)
				if start := c.offsetAt("t", 0, earliest); start != 0 {
					t.Errorf("the log starts at %d, although only %d records are committed", start, committed)
				}
				c.begin(2)
				c.within(10*time.Minute, "the records count once they are committed", func() bool {
					return c.offsetAt("t", 0, earliest) > int64(committed)
				})
			})
		})
	}
}

// The follower gets the whole batch, and no later response mentions the quiet partition.
func TestAFollowerThatFlushesAdoptsALogStartWithinABatch(t *testing.T) {
	inCluster(t, 1, 0, []string{"firn.log.flush.policy=group"}, func(c *cluster) {
		c.voters, c.brokers, c.logSyncs = []int{4}, []string{address(4)}, time.Millisecond
		c.begin(1, 2, 3, 4)
		c.createOn([]int{1, 2, 3}, "t", map[string]string{"remote.storage.enable": "false"})
		c.stop(2)
		c.batches("t", 0, 0, 40)
		var below kadm.Offsets
		below.AddOffset("t", 0, 30, -1)
		must(c.t, try(c.admin().DeleteRecords(c.context(), below)).orFail(c.t).Error())
		c.begin(2)
		c.inSync("t")
		c.sleep(5 * time.Second)
		c.stop(1)
		if start := c.offsetAt("t", 0, earliest); start != 30 {
			t.Errorf("the new leader starts at %d, want 30", start)
		}
	})
}
