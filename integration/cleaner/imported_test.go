//go:build integration

package cleaner

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	importID = kafka.ImportPrefix + "test"
	day      = 24 * time.Hour
)

func milliseconds(d time.Duration) string { return fmt.Sprint(d.Milliseconds()) }

// withImports runs a scenario on the brokers 1 to 3, with a topic t that keeps everything.
func withImports(t *testing.T, replicas []int, topic map[string]string, body func(c *testbed.Cluster)) {
	settings := []string{
		"log.retention.check.interval.ms=1000", "log.cleaner.backoff.ms=1000", "firn.tier.roll.ms=2000",
		"firn.tier.checkpoint.interval.ms=2000", "transaction.state.log.num.partitions=1",
		"offsets.topic.num.partitions=1", "producer.id.expiration.ms=3600000", "log.retention.ms=-1",
		"firn.remote.storage.default=false",
	}
	testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		c.Begin(1, 2, 3, 4)
		c.CreateOn(replicas, "t", topic)
		body(c)
	})
}

// importer returns a transactional producer that keeps its epoch across transactions, as `firn import` does.
func importer(c *testbed.Cluster, id string, options ...kgo.Opt) *kgo.Client {
	return c.Client(append([]kgo.Opt{
		kgo.TransactionalID(id), kgo.TransactionTimeout(5 * time.Minute), kgo.MaxVersions(kversion.V3_5_0()),
	}, options...)...)
}

// openAged begins a transaction in topic t, with a batch of some age for each word of testbed.Keyed.
func openAged(c *testbed.Cluster, producer *kgo.Client, age time.Duration, words string) {
	c.Helper()
	c.Must(producer.BeginTransaction())
	for word := range strings.FieldsSeq(words) {
		r := testbed.Keyed(word)
		r.Timestamp = time.Now().Add(-age)
		c.Produce(producer, r)
	}
}

func commitAged(c *testbed.Cluster, producer *kgo.Client, age time.Duration, words string) {
	c.Helper()
	openAged(c, producer, age, words)
	c.Must(producer.EndTransaction(c.Ctx(), kgo.TryCommit))
	c.Sleep(time.Second) // the markers follow the response
}

// markerAges returns the age of each marker in a broker's log of partition 0, in days.
func markerAges(c *testbed.Cluster, id int, topic string) (days []int) {
	for b, rest, err := record.Next(c.LogOf(id, topic, 0)); err == nil; b, rest, err = record.Next(rest) {
		if b.IsControl() {
			days = append(days, int(time.Since(time.UnixMilli(b.MaxTimestamp())).Round(day)/day))
		}
	}
	return days
}

func expectMarkerAges(c *testbed.Cluster, id int, want ...int) {
	c.Helper()
	c.Within(time.Minute, "the markers are written", func() bool { return len(markerAges(c, id, "t")) >= len(want) })
	testbed.ExpectEqual(c.T, "the ages of the markers", markerAges(c, id, "t"), want)
}

func retain(c *testbed.Cluster, age time.Duration) {
	c.Configure(4, "t", "retention.ms="+milliseconds(age))
	c.Sleep(10 * time.Second)
}

// joinWithoutRecords adds t-0 and a group's offsets to a producer's transaction, and aborts it.
func joinWithoutRecords(c *testbed.Cluster, producer *kgo.Client) {
	c.Helper()
	id, epoch, err := producer.ProducerID(c.Ctx())
	c.Must(err)
	added := testbed.Try((&kmsg.AddPartitionsToTxnRequest{
		TransactionalID: importID, ProducerID: id, ProducerEpoch: epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0}}},
	}).RequestWith(c.Ctx(), producer)).OrFail(c.T)
	offsets := testbed.Try((&kmsg.AddOffsetsToTxnRequest{
		TransactionalID: importID, ProducerID: id, ProducerEpoch: epoch, Group: importID,
	}).RequestWith(c.Ctx(), producer)).OrFail(c.T)
	ended := testbed.Try((&kmsg.EndTxnRequest{TransactionalID: importID, ProducerID: id, ProducerEpoch: epoch}).
		RequestWith(c.Ctx(), producer)).OrFail(c.T)
	c.Must(kerr.ErrorForCode(added.Topics[0].Partitions[0].ErrorCode))
	c.Must(kerr.ErrorForCode(offsets.ErrorCode))
	c.Must(kerr.ErrorForCode(ended.ErrorCode))
	c.Sleep(time.Second)
}

// The partition's leader is once the transaction coordinator, and once another broker.
func TestImportedMarkersTakeTheTimeOfTheirRecordsHoweverTheTransactionEnds(t *testing.T) {
	withImports(t, []int{1, 2, 3}, nil, func(c *testbed.Cluster) {
		coordinator := func() int { return c.LeaderOf(kafka.TransactionStateTopic, 0) }
		producer := importer(c, importID)
		commitAged(c, producer, 900*day, "committed")
		c.MoveReplicas(kafka.TransactionStateTopic, 0, 1, 2, 3)
		c.AwaitReplicas(kafka.TransactionStateTopic, 0, 1, 2, 3)
		openAged(c, producer, 800*day, "aborted")
		c.Must(producer.EndTransaction(c.Ctx(), kgo.TryAbort))
		openAged(c, producer, 700*day, "fenced")
		openAged(c, importer(c, importID, kgo.TransactionTimeout(5*time.Second)), 600*day, "late")
		expectMarkerAges(c, 1, 900, 800, 700, 600)

		producer, want := importer(c, importID), []int{900, 800, 700, 600}
		for i, leads := range []bool{true, false} {
			openAged(c, producer, time.Duration(500-i)*day, "moved")
			replicas := []int32{int32(coordinator())}
			for _, id := range c.Others(coordinator(), 4) {
				replicas = append(replicas, int32(id))
			}
			if !leads {
				slices.Reverse(replicas)
			}
			c.MoveReplicas("t", 0, replicas...)
			c.AwaitReplicas("t", 0, replicas...)
			_ = c.Elect(kadm.ElectPreferredReplica, "t") // it fails if the preferred replica leads already
			c.Within(time.Minute, "the leader changes", func() bool { return (c.LeaderOf("t", 0) == coordinator()) == leads })
			c.Must(producer.EndTransaction(c.Ctx(), kgo.TryCommit))
			want = append(want, 500-i)
			expectMarkerAges(c, 1, want...)
		}

		openAged(c, producer, 400*day, "failover")
		failed := coordinator()
		c.Crash(machine.LoseNothing, failed)
		c.Sleep(20 * time.Second)
		c.Begin(failed)
		c.Must(producer.EndTransaction(c.Ctx(), kgo.TryCommit))
		openAged(c, producer, 300*day, "restart")
		c.Restart(1, 2, 3)
		c.Must(producer.EndTransaction(c.Ctx(), kgo.TryCommit))
		expectMarkerAges(c, 1, append(want, 400, 300)...)
		c.ExpectCommittedWords("", "committed moved moved failover restart")
		retain(c, 350*day)
		c.ExpectCommittedWords("after retention", "restart")
	})
}

func TestImportedMarkersAreNeverAheadOfTheBroker(t *testing.T) {
	topic := map[string]string{"message.timestamp.after.max.ms": milliseconds(100 * day)}
	withImports(t, []int{1}, topic, func(c *testbed.Cluster) {
		producer := importer(c, importID)
		commitAged(c, producer, -50*day, "future")
		c.Configure(4, "t", "message.timestamp.type=LogAppendTime")
		c.Sleep(time.Second)
		commitAged(c, producer, 50*day, "stamped")
		expectMarkerAges(c, 1, 0, 0)
	})
}

// An import that fails before its first record leaves a marker in an empty log.
func TestImportedMarkersWithoutRecordsKeepNothing(t *testing.T) {
	withImports(t, []int{1}, nil, func(c *testbed.Cluster) {
		c.CommitOffsets("group", "t", 0)
		producer := importer(c, importID)
		joinWithoutRecords(c, producer)
		commitAged(c, producer, 900*day, "a")
		joinWithoutRecords(c, producer)
		commitAged(c, producer, 800*day, "b")
		producer = importer(c, importID)
		joinWithoutRecords(c, producer)
		commitAged(c, producer, 100*day, "c")
		testbed.ExpectEqual(c.T, "the ages of the markers of offsets",
			markerAges(c, c.LeaderOf(kafka.GroupMetadataTopic, 0), kafka.GroupMetadataTopic), []int{0, 0, 0})
		retain(c, 365*day)
		c.ExpectCommittedWords("after retention", "c")
	})
}

func TestImportedRecordsExpireByTheirTime(t *testing.T) {
	for name, tiered := range map[string]bool{"untiered": false, "tiered": true} {
		t.Run(name, func(t *testing.T) {
			topic := map[string]string{"remote.storage.enable": fmt.Sprint(tiered)}
			withImports(t, []int{1, 2}, topic, func(c *testbed.Cluster) {
				producer := importer(c, importID)
				commitAged(c, producer, 900*day, "a b")
				openAged(c, producer, 800*day, "aborted")
				c.Must(producer.EndTransaction(c.Ctx(), kgo.TryAbort))
				commitAged(c, producer, 700*day, "c")
				commitAged(c, producer, 300*day, "d")
				commitAged(c, producer, 10*day, "e")
				if tiered {
					c.AwaitUploadOfT()
					c.Configure(4, "t", "local.retention.ms="+milliseconds(100*day))
					c.Sleep(10 * time.Second)
					expectMarkerAges(c, 1, 10)
					expectMarkerAges(c, 2, 10)
				}
				retain(c, 365*day)
				c.ExpectCommittedWords("after retention", "d e")
				if tiered {
					retain(c, -time.Millisecond)
					testbed.Try(c.UndoRecords()).OrFail(t)
					c.ExpectCommittedWords("after the undo", "a b c d e")
				}
			})
		})
	}
}

// Markers keep the broker's time for every other transactional id.
func TestImportedMarkersDoNotExpireOtherRecords(t *testing.T) {
	withImports(t, []int{1}, nil, func(c *testbed.Cluster) {
		producer := importer(c, "app-"+importID)
		commitAged(c, producer, 900*day, "first")
		commitAged(c, producer, 800*day, "later")
		expectMarkerAges(c, 1, 0, 0)
		commitAged(c, importer(c, importID), 700*day, "new")
		retain(c, 7*day)
		c.Restart(1)
		c.Sleep(10 * time.Second)
		c.ExpectCommittedWords("after retention", "later new")
	})
}

// The records are far older than producer.id.expiration.ms, and retention deletes them at once. Every replica must
// still know the producer's sequence number, also after a restart.
func TestImportedRecordsKeepTheirProducerState(t *testing.T) {
	topic := map[string]string{"retention.ms": milliseconds(day)}
	withImports(t, []int{1, 2, 3}, topic, func(c *testbed.Cluster) {
		producer := importer(c, importID)
		for sequence, fault := range []func(){
			func() {}, func() { c.Restart(1, 2, 3) }, func() { c.Restart(c.LeaderOf("t", 0)) },
			func() { c.Restart(c.LeaderOf("t", 0)) },
		} {
			commitAged(c, producer, time.Duration(900-100*sequence)*day, "a")
			c.Sleep(10 * time.Second)
			testbed.ExpectEqual(t, "the log start offset", c.OffsetAt("t", 0, testbed.Earliest), int64(2*sequence+2))
			fault()
			c.AwaitInSync("t")
			described := testbed.Try(c.Admin().DescribeProducers(c.Ctx(), kadm.TopicsSet{"t": {0: {}}})).OrFail(t)
			if all := described.SortedProducers(); len(all) != 1 || int(all[0].LastSequence) != sequence {
				t.Fatalf("after sequence %d, the leader knows the producers %+v", sequence, all)
			}
		}
	})
}

// The compaction lags count from the records' time, and delete.retention.ms from the pass.
func TestImportedRecordsAreCompactedByTheirTime(t *testing.T) {
	topic := map[string]string{
		"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "1", "delete.retention.ms": "120000",
		"min.compaction.lag.ms": milliseconds(30 * day), "max.compaction.lag.ms": milliseconds(60 * day),
	}
	withImports(t, []int{1}, topic, func(c *testbed.Cluster) {
		producer := importer(c, importID)
		commitAged(c, producer, 900*day, "a=1 b=1")
		openAged(c, producer, 800*day, "c=aborted")
		c.Must(producer.EndTransaction(c.Ctx(), kgo.TryAbort))
		commitAged(c, producer, 700*day, "a=2 b=")
		commitAged(c, producer, 20*day, "a=3 a=4")
		commitAged(c, producer, 0, "a=5")
		tombstones := func() int {
			return len(slices.DeleteFunc(c.CommittedRecords("t"), func(r *kgo.Record) bool { return r.Value != nil }))
		}
		c.Sleep(30 * time.Second)
		c.ExpectCommittedWords("after the first pass", "a=2 a=3 a=4 a=5")
		testbed.ExpectEqual(t, "the tombstones within delete.retention.ms", tombstones(), 1)
		c.Sleep(4 * time.Minute)
		c.ExpectCommittedWords("after delete.retention.ms", "a=2 a=3 a=4 a=5")
		testbed.ExpectEqual(t, "the tombstones after it", tombstones(), 0)
	})
}
