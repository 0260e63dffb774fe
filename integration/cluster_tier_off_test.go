//go:build integration

package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// movedThenLocal leaves the topic "t" on the brokers 1, 3 and 2 without remote storage. It has 600 records from offset 0 on.
func movedThenLocal(c *testbed.Cluster) {
	c.Helper()
	c.CreateOn([]int{1, 2}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "-2", "min.insync.replicas": "2"}))
	sent := c.ProduceBatches("t", 0, 0, 600)
	c.Sleep(30 * time.Second)
	c.MoveReplicas("t", 0, 1, 3, 2)
	c.AwaitInSync("t")
	c.Configure(1, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "firn.undo.ms=0")
	c.Sleep(30 * time.Second)
	c.AwaitInSync("t")
	testbed.ExpectSame(c.T, c.Read("t", 0, 0), sent) // the leader had everything on its disk
}

func TestRecordsThatOutliveTheTierOutliveTheLeader(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		movedThenLocal(c)
		c.Restart(1)
		c.AwaitInSync("t")
		c.Sleep(time.Minute)
		for _, leader := range []string{"the moved replica", "the first leader"} {
			if start := c.OffsetAt("t", 0, testbed.Earliest); start != 0 {
				t.Errorf("under %s (broker %d) the log begins at %d. Before the restart it began at 0", leader, c.LeaderOf("t", 0), start)
			}
			c.Sleep(6 * time.Minute) // the leadership goes back
		}
	})
}

func TestATierThatIsSwitchedOnAgainGoesOnUnderAnyReplica(t *testing.T) {
	testbed.BesideController(t, []string{"auto.leader.rebalance.enable=false"}, func(c *testbed.Cluster) {
		movedThenLocal(c)
		refuse := objectstore.Refuse()
		c.BreakBucket(&refuse) // stands for the hours that the upload of a long log takes
		c.Configure(1, "t", "remote.storage.enable=true")
		c.Restart(1)
		c.BreakBucket(nil)
		c.ProduceBatches("t", 0, 600, 600)
		c.Sleep(5 * time.Minute)
		if remote := c.OffsetAt("t", 0, testbed.LatestTiered) + 1; remote <= 600 {
			t.Errorf("after five minutes under broker %d the bucket has what is below %d of 1200; the log begins at %d, and "+
				"the local one at %d", c.LeaderOf("t", 0), remote, c.OffsetAt("t", 0, testbed.Earliest), c.OffsetAt("t", 0, testbed.EarliestLocal))
		}
	})
}

// localStarts returns the local log start offsets of the topic "t" on the brokers 1 to 3.
func localStarts(c *testbed.Cluster) (starts [3]int64) {
	const debugging = -2
	for i := range starts {
		starts[i] = lookUp(c.Operator(i+1), debugging, testbed.EarliestLocal).Offset
	}
	return starts
}

func disableTier(c *testbed.Cluster) {
	c.Configure(1, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "firn.undo.ms=0")
	c.Sleep(2 * time.Minute)
}

// Only broker 1 has the old records on its disk, and it need not be the leader.
func TestEveryReplicaHasTheWholeLogAfterTieredStorageIsDisabled(t *testing.T) {
	for _, replicas := range [][]int32{{1, 3, 2}, {3, 2, 1}} {
		t.Run(fmt.Sprint("led by ", replicas[0]), func(t *testing.T) {
			testbed.BesideController(t, nil, func(c *testbed.Cluster) {
				c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "-2", "min.insync.replicas": "2"}))
				sent := c.ProduceBatches("t", 0, 0, 600)
				c.Sleep(30 * time.Second)
				c.MoveReplicas("t", 0, replicas...)
				c.AwaitInSync("t")
				c.Sleep(6 * time.Minute) // the preferred replica leads
				if starts := localStarts(c); c.LeaderOf("t", 0) != int(replicas[0]) || starts[1] == 0 || starts[2] == 0 {
					t.Fatalf("broker %d leads, and the local logs start at %v", c.LeaderOf("t", 0), starts)
				}
				disableTier(c)
				c.AwaitInSync("t")
				if starts, remote := localStarts(c), c.OffsetAt("t", 0, testbed.LatestTiered); starts != [3]int64{} || remote >= 0 {
					t.Errorf("the local logs start at %v, and the last remote offset is %d", starts, remote)
				}
				expectSameLogs(c, "t", 1)
				c.Stop(1)
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
			})
		})
	}
}

func TestRemoteSegmentsStayWhileAReplicaNeedsThem(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "-2", "min.insync.replicas": "3"}))
		sent := c.ProduceBatches("t", 0, 0, 600)
		c.Sleep(30 * time.Second)
		c.MoveReplicas("t", 0, 1, 3, 2)
		c.AwaitInSync("t")
		epoch := c.LeaderEpoch("t", 0)
		disableTier(c)
		if c.LeaderEpoch("t", 0) != epoch || c.OffsetAt("t", 0, testbed.LatestTiered) < 0 {
			t.Fatal("a replica has left an ISR without a spare one, or the remote segments are gone")
		}
		if said := c.ExpectHealth(4, "tier_disabling_waits"); !strings.Contains(said, "min.insync.replicas forbids") {
			t.Errorf("health says %s", said)
		}
		c.Stop(3)
		c.Configure(1, "t", "min.insync.replicas=2")
		c.Sleep(time.Minute)
		if c.OffsetAt("t", 0, testbed.LatestTiered) < 0 {
			t.Fatal("the remote segments are gone while a replica is down")
		}
		c.Begin(3)
		c.Within(time.Minute, "the remote segments are gone", func() bool { return c.OffsetAt("t", 0, testbed.LatestTiered) < 0 })
		c.AwaitInSync("t")
		c.Stop(1)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// The local logs start at different offsets, all of them within what local retention allows.
func TestNoReplicaIsReReplicatedForRecordsPastLocalRetention(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "-2"}))
		sent := c.ProduceBatches("t", 0, 0, 600)
		c.Sleep(time.Minute)
		c.MoveReplicas("t", 0, 1, 3, 2)
		c.AwaitInSync("t")
		epoch, start := c.LeaderEpoch("t", 0), localStarts(c)[2]
		c.Configure(1, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "local.retention.ms=1000")
		c.Sleep(time.Minute)
		if got := c.OffsetAt("t", 0, testbed.Earliest); got != start || start == 0 || c.LeaderEpoch("t", 0) != epoch {
			t.Errorf("the log starts at %d, not %d, or a replica has resigned", got, start)
		}
		c.Stop(1)
		testbed.ExpectSame(t, c.Read("t", 0, start), sent[start:])
	})
}

// The leader has only a backfill with old timestamps on its disk. The recent records before it are on broker 1.
func TestOldTimestampsAtTheLeaderRemoveNoRecentRecordsWhenTieredStorageIsDisabled(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "3600000"}))
		sent, backfill, client := c.ProduceBatches("t", 0, 0, 600), testbed.Numbered("t", 0, 600, 200, 100), c.Client()
		for _, record := range backfill {
			record.Timestamp = time.Now().Add(-2 * time.Hour)
			c.Produce(client, record)
		}
		c.Sleep(30 * time.Second)
		c.MoveReplicas("t", 0, 3, 2, 1)
		c.AwaitInSync("t")
		c.Sleep(6 * time.Minute) // the preferred replica leads
		if starts := localStarts(c); c.LeaderOf("t", 0) != 3 || starts[0] != 0 || starts[2] < 600 {
			t.Fatalf("broker %d leads, and the local logs start at %v", c.LeaderOf("t", 0), starts)
		}
		disableTier(c)
		c.AwaitInSync("t")
		if starts, remote := localStarts(c), c.OffsetAt("t", 0, testbed.LatestTiered); starts != [3]int64{} || remote >= 0 {
			t.Fatalf("the local logs start at %v, and the last remote offset is %d", starts, remote)
		}
		testbed.ExpectSame(t, c.Read("t", 0, 0), append(sent, backfill...))
	})
}

func TestReplicasAreReReplicatedOnlyAfterHiddenRecordsAreRemoved(t *testing.T) {
	testbed.BesideController(t, []string{"firn.tier.gc.grace.ms=180000", "firn.tier.undo.ms=180000"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "-2", "min.insync.replicas": "2"}))
		c.ProduceBatches("t", 0, 0, 600)
		c.Sleep(30 * time.Second)
		c.MoveReplicas("t", 0, 1, 3, 2)
		c.AwaitInSync("t")
		testbed.Must(t, c.DeleteBelow(100))
		before := c.Partition("t").LeaderEpoch
		c.Configure(1, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		c.Sleep(2 * time.Minute)
		if epoch := c.Partition("t").LeaderEpoch; epoch != before {
			t.Errorf("the leader epoch went from %d to %d while records were hidden", before, epoch)
		}
		c.Sleep(10 * time.Minute)
		c.AwaitInSync("t")
		starts, remote := localStarts(c), c.OffsetAt("t", 0, testbed.LatestTiered)
		if starts != [3]int64{100, 100, 100} || remote >= 0 {
			t.Errorf("the local logs start at %v, and the last remote offset is %d", starts, remote)
		}
	})
}
