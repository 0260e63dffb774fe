//go:build integration

package tiered

import (
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// The subject is markers that the bucket lacks, and the backup would have them.
var lostMarkerSettings = []string{testbed.NoBackup, "firn.tier.checkpoint.interval.ms=2000", "log.cleaner.backoff.ms=1000"}

// uploadWithoutMarkers creates topic t, whose uploaded records end inside two transactions. The first one is committed,
// and follows an aborted one of its producer. The second one is aborted, and its producer is returned.
func uploadWithoutMarkers(c *testbed.Cluster, replicas ...int) *kgo.Client {
	c.Helper()
	c.CreateOn(replicas, "t", map[string]string{
		"remote.storage.enable": "true", "retention.ms": "-1", "firn.remote.roll.ms": "60000",
	})
	c.Produce(c.Client(), testbed.Keyed("k=1"))
	p := c.Client(kgo.TransactionalID("p"), kgo.TransactionTimeout(10*time.Minute))
	q := c.Client(kgo.TransactionalID("q"), kgo.TransactionTimeout(10*time.Minute))
	c.OpenInT(p, "k=aborted")
	c.Must(p.EndTransaction(c.Ctx(), kgo.TryAbort))
	c.OpenInT(p, "k=2 a=2")
	c.OpenInT(q, "a=aborted")
	end := c.EndOf("t", 0)
	c.Sleep(95 * time.Second)
	c.Configure(4, "t", "firn.remote.roll.ms=3600000")
	c.Must(p.EndTransaction(c.Ctx(), kgo.TryCommit))
	c.Must(q.EndTransaction(c.Ctx(), kgo.TryAbort))
	c.OpenInT(p, "k=lost") // its coordinator forgets the commit
	c.Must(p.EndTransaction(c.Ctx(), kgo.TryAbort))
	p.Close()
	c.Sleep(40 * time.Second)
	testbed.ExpectEqual(c.T, "remote end", c.TierOfT().End, end)
	return q
}

// expectMarkersAgain checks the records of uploadWithoutMarkers, and the marker that follows each transaction.
func expectMarkersAgain(c *testbed.Cluster) {
	c.Helper()
	c.Sleep(20 * time.Second)
	var outcomes []string
	all := c.ReadAll("t", 0)
	for i, r := range all {
		if value := string(r.Value); value == "k=2" || value == "a=aborted" {
			at := slices.IndexFunc(all[i:], func(m *kgo.Record) bool { return m.Attrs.IsControl() && m.ProducerID == r.ProducerID })
			outcomes = append(outcomes, fmt.Sprint(value, " ", at > 0 && all[i+at].Key[3] == byte(record.Commit)))
		}
	}
	testbed.ExpectEqual(c.T, "commit markers", outcomes, []string{"k=2 true", "a=aborted false"})
}

func restoreFromNothing(c *testbed.Cluster, options firn.RestoreOptions) {
	c.Helper()
	c.Crash(machine.LoseAllUnsynced, c.Running()...)
	c.Wipe(1, 2, 3, 4)
	c.Restore(4, options)
	c.Begin(4)
}

func electAfterTheDiskIsLost(c *testbed.Cluster) {
	c.Helper()
	c.LoseDiskOf("t")
	c.Sleep(20 * time.Second)
	c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
}

//suite:compat
func TestLostMarkerKeepsOutcomeOfUploadedTransaction(t *testing.T) {
	for name, lose := range map[string]func(c *testbed.Cluster){
		"restore": func(c *testbed.Cluster) { restoreFromNothing(c, firn.RestoreOptions{}) },
		"two restores": func(c *testbed.Cluster) {
			restoreFromNothing(c, firn.RestoreOptions{})
			expectMarkersAgain(c)
			restoreFromNothing(c, firn.RestoreOptions{})
		},
		"restore of the topic": func(c *testbed.Cluster) { restoreFromNothing(c, firn.RestoreOptions{Topics: []string{"t"}}) },
		"unclean election":     electAfterTheDiskIsLost,
		"lossy undo": func(c *testbed.Cluster) {
			c.Members[1].Bucket.SetRules(objectstoretest.Rule{When: testbed.SegmentPuts(), Then: objectstoretest.Refuse()})
			c.DeleteTopic("t")
			c.UndoTopic("t", `{"accept_loss":true}`)
			c.BreakBucket(nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			testbed.BesideController(t, lostMarkerSettings, func(c *testbed.Cluster) {
				uploadWithoutMarkers(c, 1).Close()
				lose(c)
				expectMarkersAgain(c)
				c.ExpectCommittedWords("after the loss", "k=1 k=2 a=2")
				c.Configure(4, "t", "firn.remote.roll.ms=1000", "firn.undo.ms=0", "cleanup.policy=compact",
					"min.cleanable.dirty.ratio=0", "local.retention.ms=1")
				c.Produce(c.Client(), testbed.Keyed("b=1"), testbed.Keyed("b=2"))
				c.Sleep(2 * time.Minute)
				c.ExpectCommittedWords("after the compaction", "k=2 a=2 b=2")
				restoreFromNothing(c, firn.RestoreOptions{})
				c.ExpectCommittedWords("after another restore", "k=2 a=2 b=2")
			})
		})
	}
}

// The objects name the offsets of the lost markers, and the local log has their replacements.
func TestDisableTieringKeepsAbortedRecordsWhoseMarkerWasReplaced(t *testing.T) {
	testbed.BesideController(t, lostMarkerSettings, func(c *testbed.Cluster) {
		uploadWithoutMarkers(c, 1).Close()
		restoreFromNothing(c, firn.RestoreOptions{})
		expectMarkersAgain(c)
		c.Configure(4, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "firn.undo.ms=0")
		c.Within(10*time.Minute, "the remote segments are gone", func() bool { return c.TierOfT().Segments == 0 })
		expectMarkersAgain(c)
		c.ExpectCommittedWords("after the download", "k=1 k=2 a=2")
	})
}

func TestLostMarkerKeepsOutcomeAfterQuorumRecovery(t *testing.T) {
	testbed.InCluster(t, 1, 0, lostMarkerSettings, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{1}, []string{testbed.Address(1)}
		c.Begin(1, 4)
		uploadWithoutMarkers(c, 1).Close()
		c.Stop(4)
		c.LoseTheVoter()
		expectMarkersAgain(c)
		c.ExpectCommittedWords("after the recovery", "k=1 k=2 a=2")
	})
}

// The returning replica has the records on its disk, and serves them by the new markers.
func TestLostMarkerKeepsOutcomeOnTruncatedReplica(t *testing.T) {
	testbed.BesideController(t, lostMarkerSettings, func(c *testbed.Cluster) {
		uploadWithoutMarkers(c, 1, 2).Close()
		c.Stop(2)
		c.AwaitISR("t", 1)
		c.Produce(c.Client(), testbed.Keyed("lost=1"))
		electAfterTheDiskIsLost(c)
		c.AwaitISR("t", 1)
		c.Begin(2)
		c.AwaitISR("t", 1, 2)
		expectMarkersAgain(c)
		c.Stop(1)
		c.AwaitISR("t", 2)
		c.ExpectCommittedWords("on the returned replica", "k=1 k=2 a=2")
	})
}

func TestLostMarkerIsNotDecidedDuringBucketOutage(t *testing.T) {
	testbed.BesideController(t, lostMarkerSettings, func(c *testbed.Cluster) {
		q := uploadWithoutMarkers(c, 1)
		c.LoseDiskOf("t")
		c.Sleep(20 * time.Second)
		reads := objectstoretest.And(objectstoretest.On(objectstore.OpGet), objectstoretest.KeyContains("/seg/"))
		c.Members[1].Bucket.SetRules(objectstoretest.Rule{ // the first read is that of the producer state
			When: objectstoretest.Times(2, math.MaxInt, reads), Then: objectstoretest.Refuse(),
		})
		testbed.Must(t, c.Elect(kadm.ElectLiveReplica, "t"))
		c.Produce(c.Client(), testbed.Keyed("other=1"))
		end := c.EndOf("t", 0)

		testbed.Must(t, q.BeginTransaction())
		sent := make(chan error, 1)
		q.Produce(c.T.Context(), testbed.Keyed("next=1"), func(_ *kgo.Record, err error) { sent <- err })
		var topics kadm.TopicsSet
		topics.Add("t", 0)
		rejected := 0
		testbed.Try(c.Admin().DescribeProducers(c.Ctx(), topics)).OrFail(t).EachProducer(func(p kadm.DescribedProducer) {
			if p.CurrentTxnStartOffset < 0 {
				return
			}
			testbed.Try(c.Admin().WriteTxnMarkers(c.Ctx(), kadm.TxnMarkers{
				ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, CoordinatorEpoch: max(p.CoordinatorEpoch, 0),
				Topics: topics,
			})).OrFail(t).EachPartition(func(response kadm.TxnMarkersPartitionResponse) {
				if response.Err == kerr.ConcurrentTransactions {
					rejected++
				}
			})
		})
		testbed.ExpectEqual(t, "rejected aborts", rejected, 2)
		c.Sleep(2 * time.Minute)
		testbed.ExpectEqual(t, "end offset during the outage", c.EndOf("t", 0), end)

		c.BreakBucket(nil)
		testbed.Must(t, <-sent)
		testbed.Must(t, q.EndTransaction(c.Ctx(), kgo.TryCommit))
		expectMarkersAgain(c)
		c.ExpectCommittedWords("after the outage", "k=1 k=2 a=2 other=1 next=1")
	})
}

// Node 3 copies the log after the compaction of an aborted record, and is elected without the marker.
func TestLostMarkerUnknownToLeaderEndsTransactionOnFollower(t *testing.T) {
	testbed.BesideController(t, []string{"log.cleaner.backoff.ms=1000"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{
			"remote.storage.enable": "false", "segment.ms": "1000", "min.insync.replicas": "1",
		})
		c.Stop(3)
		producer := c.Client(kgo.TransactionalID("p"))
		c.OpenInT(producer, "k=aborted")
		c.Produce(c.Client(), testbed.Keyed("a=1"))
		c.Sleep(2 * time.Second)
		testbed.Must(t, producer.EndTransaction(c.Ctx(), kgo.TryAbort))
		producer.Close()
		c.Sleep(2 * time.Second)
		c.Stop(2)
		c.Configure(4, "t", "firn.undo.ms=0", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0")
		c.Within(time.Minute, "the log is compacted", func() bool { return !strings.Contains(string(c.LogOf(1, "t", 0)), "aborted") })
		c.Configure(4, "t", "min.compaction.lag.ms=3600000")
		c.Begin(3)
		c.AwaitISR("t", 1, 3)
		c.Crash(machine.LoseNothing, 3)
		c.Crash(machine.LoseAllUnsynced, 1)
		files, folder := c.Members[3].Disks.Files, c.FolderOf(3, "t", 0)
		names := slices.DeleteFunc(testbed.Try(files.List(folder)).OrFail(t), func(name string) bool { return path.Ext(name) != ".log" })
		last := path.Join(folder, names[len(names)-1])
		data, marker := testbed.Try(vfs.ReadFile(files, last)).OrFail(t), record.NewEndMarker(0, 0, 0, record.EndMarker{})
		testbed.Must(t, vfs.WriteFileAtomic(files, last, data[:len(data)-len(marker)]))
		c.Begin(3)
		c.Sleep(30 * time.Second)
		if c.LeaderOf("t", 0) != 3 {
			testbed.Must(t, c.Elect(kadm.ElectLiveReplica, "t"))
		}
		c.AwaitISR("t", 3)
		testbed.ExpectEqual(t, "end offset without the marker", c.EndOf("t", 0), 2)

		c.Begin(2)
		c.AwaitISR("t", 2, 3)
		c.Sleep(time.Minute)
		for _, r := range c.Inspect(2).Replicas() {
			if r.Topic == "t" {
				testbed.ExpectEqual(t, "last stable offset and end of the follower", []int64{r.LastStable, r.End}, []int64{3, 3})
			}
		}
		c.Stop(3)
		c.AwaitISR("t", 2)
		c.ExpectCommittedWords("on the former follower", "a=1")
	})
}

// Node 2 has both records of a committed transaction, but not its marker. Only the first record is uploaded.
func TestLostMarkerKeepsOutcomeAfterDeletion(t *testing.T) {
	testbed.BesideController(t, lostMarkerSettings, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", map[string]string{
			"remote.storage.enable": "true", "retention.ms": "-1", "firn.remote.roll.ms": "60000",
			"min.insync.replicas": "1",
		})
		p := c.Client(kgo.TransactionalID("p"), kgo.TransactionTimeout(10*time.Minute))
		c.OpenInT(p, "first=1")
		c.Sleep(95 * time.Second)
		c.Configure(4, "t", "firn.remote.roll.ms=3600000")
		c.Produce(p, testbed.Keyed("second=1"))
		c.Stop(2)
		c.AwaitISR("t", 1)
		testbed.Must(t, p.EndTransaction(c.Ctx(), kgo.TryCommit))
		c.OpenInT(p, "k=lost") // its coordinator forgets the commit
		testbed.Must(t, p.EndTransaction(c.Ctx(), kgo.TryAbort))
		p.Close()
		c.Sleep(40 * time.Second)
		testbed.ExpectEqual(t, "remote end", c.TierOfT().End, 1)

		c.LoseDiskOf("t")
		c.Stop(1)
		c.Begin(2)
		c.Sleep(20 * time.Second)
		reads := objectstoretest.And(objectstoretest.On(objectstore.OpGet), objectstoretest.KeyContains("/seg/"))
		c.Members[2].Bucket.SetRules(objectstoretest.Rule{When: reads, Then: objectstoretest.Refuse()})
		testbed.Must(t, c.Elect(kadm.ElectLiveReplica, "t"))
		c.AwaitISR("t", 2)
		testbed.ExpectEqual(t, "end offset without the marker", c.EndOf("t", 0), 2)
		c.DeleteTopic("t")
		c.Sleep(10 * time.Second)
		c.BreakBucket(nil)
		c.Sleep(2 * time.Minute)
		c.UndoTopic("t", `{"accept_loss":true}`)
		c.Sleep(20 * time.Second)
		c.ExpectCommittedWords("after the undo", "first=1 second=1")
	})
}
