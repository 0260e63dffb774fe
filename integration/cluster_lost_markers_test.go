//go:build integration

package integration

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
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
)

var lostMarkerSettings = []string{"firn.tier.checkpoint.interval.ms=2000", "log.cleaner.backoff.ms=1000"}

// uploadWithoutMarkers creates topic t, whose uploaded records end inside two transactions. The first one is committed,
// and follows an aborted one of its producer. The second one is aborted, and its producer is returned.
func (c *cluster) uploadWithoutMarkers(replicas ...int) *kgo.Client {
	c.t.Helper()
	c.createOn(replicas, "t", map[string]string{
		"remote.storage.enable": "true", "retention.ms": "-1", "firn.remote.roll.ms": "60000",
	})
	c.produce(c.client(), keyed("k=1"))
	p := c.client(kgo.TransactionalID("p"), kgo.TransactionTimeout(10*time.Minute))
	q := c.client(kgo.TransactionalID("q"), kgo.TransactionTimeout(10*time.Minute))
	c.openInT(p, "k=aborted")
	must(c.t, p.EndTransaction(c.context(), kgo.TryAbort))
	c.openInT(p, "k=2 a=2")
	c.openInT(q, "a=aborted")
	end := c.endOf("t", 0)
	c.sleep(95 * time.Second)
	c.configure(4, "t", "firn.remote.roll.ms=3600000")
	must(c.t, p.EndTransaction(c.context(), kgo.TryCommit))
	must(c.t, q.EndTransaction(c.context(), kgo.TryAbort))
	c.openInT(p, "k=lost") // its coordinator forgets the commit
	must(c.t, p.EndTransaction(c.context(), kgo.TryAbort))
	p.Close()
	c.sleep(40 * time.Second)
	expectEqual(c.t, "remote end", c.tierOfT().End, end)
	return q
}

// expectMarkersAgain checks the records of uploadWithoutMarkers, and the marker that follows each transaction.
func (c *cluster) expectMarkersAgain() {
	c.t.Helper()
	c.sleep(20 * time.Second)
	var outcomes []string
	all := c.everything("t", 0)
	for i, r := range all {
		if value := string(r.Value); value == "k=2" || value == "a=aborted" {
			at := slices.IndexFunc(all[i:], func(m *kgo.Record) bool { return m.Attrs.IsControl() && m.ProducerID == r.ProducerID })
			outcomes = append(outcomes, fmt.Sprint(value, " ", at > 0 && all[i+at].Key[3] == byte(record.Commit)))
		}
	}
	expectEqual(c.t, "commit markers", outcomes, []string{"k=2 true", "a=aborted false"})
}

func (c *cluster) restoreFromNothing(options firn.RestoreOptions) {
	c.t.Helper()
	c.crash(loseAllUnsynced, c.running()...)
	c.wipe(1, 2, 3, 4)
	c.restore(4, options)
	c.begin(4)
}

func (c *cluster) electAfterTheDiskIsLost() {
	c.t.Helper()
	c.loseDiskOf("t")
	c.sleep(20 * time.Second)
	must(c.t, c.elect(kadm.ElectLiveReplica, "t"))
}

func TestAnUploadedTransactionKeepsItsOutcomeWhenItsMarkerIsLost(t *testing.T) {
	for name, lose := range map[string]func(c *cluster){
		"restore": func(c *cluster) { c.restoreFromNothing(firn.RestoreOptions{}) },
		"two restores": func(c *cluster) {
			c.restoreFromNothing(firn.RestoreOptions{})
			c.expectMarkersAgain()
			c.restoreFromNothing(firn.RestoreOptions{})
		},
		"restore of the topic": func(c *cluster) { c.restoreFromNothing(firn.RestoreOptions{Topics: []string{"t"}}) },
		"unclean election":     (*cluster).electAfterTheDiskIsLost,
		"lossy undo": func(c *cluster) {
			c.members[1].bucket.SetRules(objectstore.Rule{When: segmentPuts(), Then: objectstore.Refuse()})
			c.deleteTopic("t")
			c.undoTopic("t", `{"accept_loss":true}`)
			c.breakBucket(nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			besideController(t, lostMarkerSettings, func(c *cluster) {
				c.uploadWithoutMarkers(1).Close()
				lose(c)
				c.expectMarkersAgain()
				c.expectCommittedWords("after the loss", "k=1 k=2 a=2")
				c.configure(4, "t", "firn.remote.roll.ms=1000", "firn.undo.ms=0", "cleanup.policy=compact",
					"min.cleanable.dirty.ratio=0", "local.retention.ms=1")
				c.produce(c.client(), keyed("b=1"), keyed("b=2"))
				c.sleep(2 * time.Minute)
				c.expectCommittedWords("after the compaction", "k=2 a=2 b=2")
				c.restoreFromNothing(firn.RestoreOptions{})
				c.expectCommittedWords("after another restore", "k=2 a=2 b=2")
			})
		})
	}
}

func TestAnUploadedTransactionKeepsItsOutcomeAfterAQuorumRecovery(t *testing.T) {
	inCluster(t, 1, 0, lostMarkerSettings, func(c *cluster) {
		c.voters, c.brokers = []int{1}, []string{address(1)}
		c.begin(1, 4)
		c.uploadWithoutMarkers(1).Close()
		c.stop(4)
		c.loseTheVoter()
		c.expectMarkersAgain()
		c.expectCommittedWords("after the recovery", "k=1 k=2 a=2")
	})
}

// The returning replica has the records on its disk, and serves them by the new markers.
func TestAReplicaThatTruncatesItsMarkersGetsTheSameOutcomes(t *testing.T) {
	besideController(t, lostMarkerSettings, func(c *cluster) {
		c.uploadWithoutMarkers(1, 2).Close()
		c.stop(2)
		c.awaitISR("t", 1)
		c.produce(c.client(), keyed("lost=1"))
		c.electAfterTheDiskIsLost()
		c.awaitISR("t", 1)
		c.begin(2)
		c.awaitISR("t", 1, 2)
		c.expectMarkersAgain()
		c.stop(1)
		c.awaitISR("t", 2)
		c.expectCommittedWords("on the returned replica", "k=1 k=2 a=2")
	})
}

func TestNobodyDecidesAnUploadedTransactionWhileTheBucketIsUnavailable(t *testing.T) {
	besideController(t, lostMarkerSettings, func(c *cluster) {
		q := c.uploadWithoutMarkers(1)
		c.loseDiskOf("t")
		c.sleep(20 * time.Second)
		reads := objectstore.And(objectstore.On(objectstore.OpGet), objectstore.KeyContains("/seg/"))
		c.members[1].bucket.SetRules(objectstore.Rule{ // the first read is that of the producer state
			When: objectstore.Times(2, math.MaxInt, reads), Then: objectstore.Refuse(),
		})
		must(t, c.elect(kadm.ElectLiveReplica, "t"))
		c.produce(c.client(), keyed("other=1"))
		end := c.endOf("t", 0)

		must(t, q.BeginTransaction())
		sent := make(chan error, 1)
		q.Produce(c.t.Context(), keyed("next=1"), func(_ *kgo.Record, err error) { sent <- err })
		var topics kadm.TopicsSet
		topics.Add("t", 0)
		rejected := 0
		try(c.admin().DescribeProducers(c.context(), topics)).orFail(t).EachProducer(func(p kadm.DescribedProducer) {
			if p.CurrentTxnStartOffset < 0 {
				return
			}
			try(c.admin().WriteTxnMarkers(c.context(), kadm.TxnMarkers{
				ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, CoordinatorEpoch: max(p.CoordinatorEpoch, 0),
				Topics: topics,
			})).orFail(t).EachPartition(func(response kadm.TxnMarkersPartitionResponse) {
				if response.Err == kerr.ConcurrentTransactions {
					rejected++
				}
			})
		})
		expectEqual(t, "rejected aborts", rejected, 2)
		c.sleep(2 * time.Minute)
		expectEqual(t, "end offset during the outage", c.endOf("t", 0), end)

		c.breakBucket(nil)
		must(t, <-sent)
		must(t, q.EndTransaction(c.context(), kgo.TryCommit))
		c.expectMarkersAgain()
		c.expectCommittedWords("after the outage", "k=1 k=2 a=2 other=1 next=1")
	})
}

// Node 3 copies the log after the compaction of an aborted record, and is elected without the marker.
func TestAFollowerEndsATransactionThatItsLeaderDoesNotKnow(t *testing.T) {
	besideController(t, lostMarkerSettings, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", map[string]string{
			"remote.storage.enable": "false", "segment.ms": "1000", "min.insync.replicas": "1",
		})
		c.stop(3)
		producer := c.client(kgo.TransactionalID("p"))
		c.openInT(producer, "k=aborted")
		c.produce(c.client(), keyed("a=1"))
		c.sleep(2 * time.Second)
		must(t, producer.EndTransaction(c.context(), kgo.TryAbort))
		producer.Close()
		c.sleep(2 * time.Second)
		c.stop(2)
		c.configure(4, "t", "firn.undo.ms=0", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0")
		c.within(time.Minute, "the log is compacted", func() bool { return !strings.Contains(string(c.logOf(1, "t", 0)), "aborted") })
		c.configure(4, "t", "min.compaction.lag.ms=3600000")
		c.begin(3)
		c.awaitISR("t", 1, 3)
		c.crash(loseNothing, 3)
		c.crash(loseAllUnsynced, 1)
		files, folder := c.members[3].disks.Files, c.folderOf(3, "t", 0)
		names := slices.DeleteFunc(try(files.List(folder)).orFail(t), func(name string) bool { return path.Ext(name) != ".log" })
		last := path.Join(folder, names[len(names)-1])
		data, marker := try(vfs.ReadFile(files, last)).orFail(t), record.NewEndMarker(0, 0, 0, record.EndMarker{})
		must(t, vfs.WriteFileAtomic(files, last, data[:len(data)-len(marker)]))
		c.begin(3)
		c.sleep(30 * time.Second)
		if c.leaderOf("t", 0) != 3 {
			must(t, c.elect(kadm.ElectLiveReplica, "t"))
		}
		c.awaitISR("t", 3)
		expectEqual(t, "end offset without the marker", c.endOf("t", 0), 2)

		c.begin(2)
		c.awaitISR("t", 2, 3)
		c.sleep(time.Minute)
		for _, r := range c.inspect(2).Replicas() {
			if r.Topic == "t" {
				expectEqual(t, "last stable offset and end of the follower", []int64{r.LastStable, r.End}, []int64{3, 3})
			}
		}
		c.stop(3)
		c.awaitISR("t", 2)
		c.expectCommittedWords("on the former follower", "a=1")
	})
}
