//go:build integration

package tiered

import (
	"encoding/binary"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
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

// Reassignment and disabling tiered storage: remote segments are kept until every replica has the remaining log.
//
//suite:compat
func TestDisableTieringKeepsRecordsAcrossLeaderChange(t *testing.T) {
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

func TestDisableTieringRevertedContinuesUnderAnyReplica(t *testing.T) {
	testbed.BesideController(t, []string{"auto.leader.rebalance.enable=false"}, func(c *testbed.Cluster) {
		movedThenLocal(c)
		refuse := objectstoretest.Refuse()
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
		starts[i] = c.Operator(i+1).ListOffset(debugging, testbed.EarliestLocal).Offset
	}
	return starts
}

func disableTier(c *testbed.Cluster) {
	c.Configure(1, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "firn.undo.ms=0")
	c.Sleep(2 * time.Minute)
}

// Only broker 1 has the old records on its disk, and it need not be the leader.
//
//suite:compat
func TestDisableTieringGivesEveryReplicaWholeLog(t *testing.T) {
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
				c.ExpectSameLogs("t", 1)
				c.Stop(1)
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
			})
		})
	}
}

func TestDisableTieringKeepsRemoteSegmentsWhileReplicaNeedsThem(t *testing.T) {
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
		if said := c.ExpectHealth(4, "tier_disabling_waits", "topics_untiered"); !strings.Contains(said, "min.insync.replicas forbids") {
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
func TestDisableTieringCopiesNoRecordsPastLocalRetention(t *testing.T) {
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
//
// Reassignment and disabling tiered storage: records within local retention stay, whatever the timestamps of later
// ones.
func TestDisableTieringKeepsRecentRecordsDespiteOldTimestampsAtLeader(t *testing.T) {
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

//suite:compat
func TestDisableTieringCopiesOnlyAfterHiddenRecordsAreRemoved(t *testing.T) {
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

// Unclean election and disabling tiered storage: uploaded records stay, in the bucket if no disk has them.
//
//suite:compat
func TestDisableTieringWithLostDiskDeletesNothingFromBucket(t *testing.T) {
	testbed.BesideController(t, []string{"firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
		sent := disableTierWithALaggingReplica(c)
		c.Wipe(1)
		c.LeaveNoRoomForDownloads(1, 2)
		c.ElectLaggingReplica()
		c.Begin(1)
		c.Sleep(20 * time.Minute) // longer than the wait of hidden records
		if start := c.OffsetAt("t", 0, testbed.Earliest); start != 0 {
			t.Fatalf("the log starts at %d", start)
		}
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
		testbed.ExpectEqual(t, "downloaded bytes", c.LocalBytesOfT(1)+c.LocalBytesOfT(2), 0)
		if said := c.ExpectHealth(4, "tier_disabling_waits", "topics_untiered", "two_replicas"); !strings.Contains(said, "firn tier drop t") {
			t.Errorf("health says %s", said)
		}

		c.Configure(2, "t", "retention.ms=1000", "firn.undo.ms=0") // they expire as usual
		c.Within(30*time.Minute, "the remote segments are gone", func() bool { return c.TierOfT().Segments == 0 })
	})
}

//suite:compat
func TestDisableTieringKeepsRemoteOnlyRecordsUntilDropped(t *testing.T) {
	for name, settings := range map[string][]string{
		"local retention is raised": {"local.retention.ms=-2"}, "the topic is compacted": {"cleanup.policy=compact"},
	} {
		t.Run(name, func(t *testing.T) {
			testbed.WithHistory(t, []string{"local.retention.ms=1"}, func(c *testbed.Cluster, sent []*kgo.Record) {
				c.Sleep(5 * time.Second)
				if status, body := c.HTTP(4, http.MethodPost, view.PathTier+"/t/drop", ""); status != http.StatusConflict {
					t.Fatalf("while tiered storage is enabled, the route returns %d %s", status, body)
				}
				c.LeaveNoRoomForDownloads(1, 2, 3)
				c.AwaitInSync("t")
				c.Configure(4, "t", append(settings, "remote.storage.enable=false", "remote.log.delete.on.disable=true")...)
				sent = append(sent, c.ProduceBatches("t", 0, 300, 10)...)
				want := []view.TierDropPartition{{From: 0, To: 300}}
				if listed := c.DropRemote("true"); !slices.Equal(listed, want) {
					t.Errorf("a dry run lists %+v", listed)
				}
				c.Sleep(3 * testbed.HiddenFor)
				testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
				c.ExpectHealth(4, "tier_disabling_waits", "topics_untiered")

				if dropped, again := c.DropRemote("false"), c.DropRemote("false"); !slices.Equal(dropped, want) || len(again) > 0 {
					t.Errorf("the route drops %+v, and then %+v", dropped, again)
				}
				testbed.ExpectEqual(t, "the end of the hidden records", c.TierOfT().Undo.VisibleStart(0), 300)
				c.ExpectHealth(4, "topics_untiered")
				c.Within(4*testbed.HiddenFor, "the objects are deleted", func() bool { return len(c.Segments()) == 0 })
				testbed.ExpectSame(t, c.ReadAll("t", 0), sent[300:])
			})
		})
	}
}

func TestDisableTieringDropKeepsRecordsThatReplicaCanCopy(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.LeaveNoRoomForDownloads(1, 2, 3)
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"min.insync.replicas": "2"}))
		sent := c.ProduceBatches("t", 0, 0, 300)
		c.Sleep(30 * time.Second)
		c.Configure(1, "t", "local.retention.ms=-2")
		sent = append(sent, c.ProduceBatches("t", 0, 300, 300)...)
		c.Sleep(30 * time.Second)
		c.MoveReplicas("t", 0, 1, 3, 2)
		c.AwaitInSync("t")
		starts := localStarts(c)
		if starts[0] == 0 || starts[1] <= starts[0] {
			t.Fatalf("the local logs start at %v", starts)
		}
		disableTier(c)
		testbed.ExpectEqual(t, "the local log start offsets before the drop", localStarts(c), starts)
		if dropped := c.DropRemote("false"); !slices.Equal(dropped, []view.TierDropPartition{{To: starts[0]}}) {
			t.Fatalf("with local logs from %v on, the route drops %+v", starts, dropped)
		}
		c.Within(5*time.Minute, "the remote segments are gone", func() bool { return c.TierOfT().Segments == 0 })
		c.AwaitInSync("t")
		c.Stop(1)
		testbed.ExpectSame(t, c.Read("t", 0, starts[0]), sent[starts[0]:])
	})
}

//suite:compat
func TestDisableTieringKeepsRemoteCopyOfCorruptLocalSegment(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "-2", "firn.remote.roll.ms": "2000"}))
		client, sent := c.Client(), testbed.Numbered("t", 0, 0, 60, 1000)
		for _, record := range sent {
			c.Produce(client, record)
		}
		client.Close()
		c.AwaitUploadOfT()
		c.Configure(4, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		c.Stop(1)
		secondBatch := 12 + int(binary.BigEndian.Uint32(c.LogOf(1, "t", 0)[8:]))
		c.FlipByteOfT(1, secondBatch+testbed.InFirstLength)
		c.Begin(1)
		c.Sleep(2 * time.Second)
		c.FetchAt(1, "", 1) // finds the corruption
		c.Sleep(10 * time.Minute)
		if c.TierOfT().Segments == 0 {
			t.Fatal("the intact remote segments are deleted")
		}
		said := c.ExpectHealth(4, "logs_offline", "tier_disabling_waits", "topics_untiered", "single_replicas")
		if !strings.Contains(said, "a local segment of the leader is corrupt") {
			t.Errorf("health does not name the obstacle: %s", said)
		}
		c.Configure(4, "t", "remote.storage.enable=true", "local.retention.ms=1000")
		c.Sleep(10 * time.Minute)
		testbed.ExpectSame(t, c.ReadTo("t", 0, 0, 60), sent)
	})
}

// disableTierWithALaggingReplica stops both replicas while tiered storage is being disabled. Broker 1 and the bucket
// have all 600 records, and broker 2 has the first 300.
func disableTierWithALaggingReplica(c *testbed.Cluster) []*kgo.Record {
	c.CreateOn([]int{1, 2}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "-2", "min.insync.replicas": "1"}))
	sent := c.ProduceBatches("t", 0, 0, 300)
	c.Stop(2)
	sent = append(sent, c.ProduceBatches("t", 0, 300, 300)...)
	c.Within(time.Minute, "all records are uploaded", func() bool { return c.TierOfT().End == 600 })
	c.Configure(1, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
	c.Sleep(time.Minute)
	c.Stop(1)
	return sent
}

//suite:release
func TestDisableTieringKeepsFormerLeadersRecordsInUncleanElection(t *testing.T) {
	for _, outage := range []bool{false, true} {
		t.Run(fmt.Sprint("outage=", outage), func(t *testing.T) {
			testbed.BesideController(t, []string{"firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
				sent := disableTierWithALaggingReplica(c)
				if outage {
					c.BreakBucket(new(objectstoretest.Refuse()))
				}
				c.ElectLaggingReplica()
				c.Begin(1)
				c.Sleep(time.Minute)
				c.BreakBucket(nil)
				c.Sleep(time.Minute)
				sent = append(sent, c.ProduceBatches("t", 0, 600, 20)...)
				c.Sleep(time.Hour)
				testbed.ExpectEqual(t, "remote segments", c.TierOfT().Segments, 0)
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
			})
		})
	}
}

// The elected replica discards its log, which ends below the remote end, so only the bucket has the records.
//
//suite:release
func TestDisableTieringRevertedKeepsRecordsAfterUncleanElectionWithLostDisk(t *testing.T) {
	testbed.BesideController(t, []string{"firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
		sent := disableTierWithALaggingReplica(c)
		c.Wipe(1)
		c.ElectLaggingReplica()
		c.Configure(2, "t", "remote.storage.enable=true")
		c.Begin(1)
		c.Sleep(time.Hour)
		testbed.ExpectEqual(t, "log start offset", c.OffsetAt("t", 0, testbed.Earliest), 0)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}
