//go:build integration

package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// movedThenLocal leaves the topic "t" on the brokers 1, 3 and 2 without remote storage. It has 600 records from offset 0 on.
func movedThenLocal(c *cluster) {
	c.t.Helper()
	c.createOn([]int{1, 2}, "t", tiered(map[string]string{"local.retention.ms": "-2", "min.insync.replicas": "2"}))
	sent := c.batches("t", 0, 0, 600)
	c.sleep(30 * time.Second)
	c.moveReplicas("t", 0, 1, 3, 2)
	c.inSync("t")
	c.configure(1, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "firn.undo.ms=0")
	c.sleep(30 * time.Second)
	c.inSync("t")
	expectSame(c.t, c.read("t", 0, 0), sent) // the leader had everything on its disk
}

func TestRecordsThatOutliveTheTierOutliveTheLeader(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		movedThenLocal(c)
		c.restart(1)
		c.inSync("t")
		c.sleep(time.Minute)
		for _, leader := range []string{"the moved replica", "the first leader"} {
			if start := c.offsetAt("t", 0, earliest); start != 0 {
				t.Errorf("under %s (broker %d) the log begins at %d. Before the restart it began at 0", leader, c.leaderOf("t", 0), start)
			}
			c.sleep(6 * time.Minute) // the leadership goes back
		}
	})
}

func TestATierThatIsSwitchedOnAgainGoesOnUnderAnyReplica(t *testing.T) {
	besideController(t, []string{"auto.leader.rebalance.enable=false"}, func(c *cluster) {
		movedThenLocal(c)
		refuse := objectstore.Refuse()
		c.breakBucket(&refuse) // stands for the hours that the upload of a long log takes
		c.configure(1, "t", "remote.storage.enable=true")
		c.restart(1)
		c.breakBucket(nil)
		c.batches("t", 0, 600, 600)
		c.sleep(5 * time.Minute)
		if remote := c.offsetAt("t", 0, latestTiered) + 1; remote <= 600 {
			t.Errorf("after five minutes under broker %d the bucket has what is below %d of 1200; the log begins at %d, and "+
				"the local one at %d", c.leaderOf("t", 0), remote, c.offsetAt("t", 0, earliest), c.offsetAt("t", 0, earliestLocal))
		}
	})
}

// localStarts returns the local log start offsets of the topic "t" on the brokers 1 to 3.
func (c *cluster) localStarts() (starts [3]int64) {
	const debugging = -2
	for i := range starts {
		starts[i] = c.operator(i+1).lookUp(debugging, earliestLocal).Offset
	}
	return starts
}

func (c *cluster) disableTier() {
	c.configure(1, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "firn.undo.ms=0")
	c.sleep(2 * time.Minute)
}

// Only broker 1 has the old records on its disk, and it need not be the leader.
func TestEveryReplicaHasTheWholeLogAfterTieredStorageIsDisabled(t *testing.T) {
	for _, replicas := range [][]int32{{1, 3, 2}, {3, 2, 1}} {
		t.Run(fmt.Sprint("led by ", replicas[0]), func(t *testing.T) {
			besideController(t, nil, func(c *cluster) {
				c.createOn([]int{1}, "t", tiered(map[string]string{"local.retention.ms": "-2", "min.insync.replicas": "2"}))
				sent := c.batches("t", 0, 0, 600)
				c.sleep(30 * time.Second)
				c.moveReplicas("t", 0, replicas...)
				c.inSync("t")
				c.sleep(6 * time.Minute) // the preferred replica leads
				if starts := c.localStarts(); c.leaderOf("t", 0) != int(replicas[0]) || starts[1] == 0 || starts[2] == 0 {
					t.Fatalf("broker %d leads, and the local logs start at %v", c.leaderOf("t", 0), starts)
				}
				c.disableTier()
				c.inSync("t")
				if starts, remote := c.localStarts(), c.offsetAt("t", 0, latestTiered); starts != [3]int64{} || remote >= 0 {
					t.Errorf("the local logs start at %v, and the last remote offset is %d", starts, remote)
				}
				c.expectSameLogs("t", 1)
				c.stop(1)
				expectSame(t, c.read("t", 0, 0), sent)
			})
		})
	}
}

func TestRemoteSegmentsStayWhileAReplicaNeedsThem(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1, 2}, "t", tiered(map[string]string{"local.retention.ms": "-2", "min.insync.replicas": "3"}))
		sent := c.batches("t", 0, 0, 600)
		c.sleep(30 * time.Second)
		c.moveReplicas("t", 0, 1, 3, 2)
		c.inSync("t")
		epoch := c.leaderEpoch("t", 0)
		c.disableTier()
		if c.leaderEpoch("t", 0) != epoch || c.offsetAt("t", 0, latestTiered) < 0 {
			t.Fatal("a replica has left an ISR without a spare one, or the remote segments are gone")
		}
		if said := c.expectHealth(4, "tier_disabling_waits"); !strings.Contains(said, "min.insync.replicas forbids") {
			t.Errorf("health says %s", said)
		}
		c.stop(3)
		c.configure(1, "t", "min.insync.replicas=2")
		c.sleep(time.Minute)
		if c.offsetAt("t", 0, latestTiered) < 0 {
			t.Fatal("the remote segments are gone while a replica is down")
		}
		c.begin(3)
		c.within(time.Minute, "the remote segments are gone", func() bool { return c.offsetAt("t", 0, latestTiered) < 0 })
		c.inSync("t")
		c.stop(1)
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// The local logs start at different offsets, all of them within what local retention allows.
func TestNoReplicaIsReReplicatedForRecordsPastLocalRetention(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1, 2}, "t", tiered(map[string]string{"local.retention.ms": "-2"}))
		sent := c.batches("t", 0, 0, 600)
		c.sleep(time.Minute)
		c.moveReplicas("t", 0, 1, 3, 2)
		c.inSync("t")
		epoch, start := c.leaderEpoch("t", 0), c.localStarts()[2]
		c.configure(1, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "local.retention.ms=1000")
		c.sleep(time.Minute)
		if got := c.offsetAt("t", 0, earliest); got != start || start == 0 || c.leaderEpoch("t", 0) != epoch {
			t.Errorf("the log starts at %d, not %d, or a replica has resigned", got, start)
		}
		c.stop(1)
		expectSame(t, c.read("t", 0, start), sent[start:])
	})
}

// The leader has only a backfill with old timestamps on its disk. The recent records before it are on broker 1.
func TestOldTimestampsAtTheLeaderRemoveNoRecentRecordsWhenTieredStorageIsDisabled(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1}, "t", tiered(map[string]string{"local.retention.ms": "3600000"}))
		sent, backfill, client := c.batches("t", 0, 0, 600), numbered("t", 0, 600, 200, 100), c.client()
		for _, record := range backfill {
			record.Timestamp = time.Now().Add(-2 * time.Hour)
			c.produce(client, record)
		}
		c.sleep(30 * time.Second)
		c.moveReplicas("t", 0, 3, 2, 1)
		c.inSync("t")
		c.sleep(6 * time.Minute) // the preferred replica leads
		if starts := c.localStarts(); c.leaderOf("t", 0) != 3 || starts[0] != 0 || starts[2] < 600 {
			t.Fatalf("broker %d leads, and the local logs start at %v", c.leaderOf("t", 0), starts)
		}
		c.disableTier()
		c.inSync("t")
		if starts, remote := c.localStarts(), c.offsetAt("t", 0, latestTiered); starts != [3]int64{} || remote >= 0 {
			t.Fatalf("the local logs start at %v, and the last remote offset is %d", starts, remote)
		}
		expectSame(t, c.read("t", 0, 0), append(sent, backfill...))
	})
}

func TestReplicasAreReReplicatedOnlyAfterHiddenRecordsAreRemoved(t *testing.T) {
	besideController(t, []string{"firn.tier.gc.grace.ms=180000", "firn.tier.undo.ms=180000"}, func(c *cluster) {
		c.createOn([]int{1}, "t", tiered(map[string]string{"local.retention.ms": "-2", "min.insync.replicas": "2"}))
		c.batches("t", 0, 0, 600)
		c.sleep(30 * time.Second)
		c.moveReplicas("t", 0, 1, 3, 2)
		c.inSync("t")
		must(t, c.deleteBelow(100))
		before := c.partition("t").LeaderEpoch
		c.configure(1, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		c.sleep(2 * time.Minute)
		if epoch := c.partition("t").LeaderEpoch; epoch != before {
			t.Errorf("the leader epoch went from %d to %d while records were hidden", before, epoch)
		}
		c.sleep(10 * time.Minute)
		c.inSync("t")
		starts, remote := c.localStarts(), c.offsetAt("t", 0, latestTiered)
		if starts != [3]int64{100, 100, 100} || remote >= 0 {
			t.Errorf("the local logs start at %v, and the last remote offset is %d", starts, remote)
		}
	})
}
