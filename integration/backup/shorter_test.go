//go:build integration

package backup

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// withOnlyReplica runs a scenario on a single node and in a cluster. Node id has the only replica of t.
func withOnlyReplica(t *testing.T, settings []string, body func(c *testbed.Cluster, id int)) {
	t.Helper()
	// A single node refuses to start from a snapshot that lacks a checkpoint.
	settings = append([]string{"firn.tier.checkpoint.interval.ms=600000"}, settings...)
	t.Run("single node", func(t *testing.T) {
		inCluster(t, 1, settings, func(c *testbed.Cluster) {
			c.Must(testbed.InitProducerID(c.Client(kgo.TransactionalID("first"))))
			create(c, "t", 1)
			body(c, 1)
		})
	})
	t.Run("cluster", func(t *testing.T) {
		besideOnlyReplica(t, settings, func(c *testbed.Cluster) { body(c, 4) })
	})
}

// snapshot takes a snapshot of a node's disks. goBack waits for a restore point, kills the node, and puts them in.
func snapshot(c *testbed.Cluster, id int) (goBack func()) {
	c.Sleep(aPoint)
	disks := c.Members[id].Disks.Clone(machine.LoseNothing, c.Random)
	return func() {
		c.Sleep(aPoint)
		c.Crash(machine.LoseNothing, id)
		c.Members[id].Disks = disks
	}
}

func remoteEndOfT(c *testbed.Cluster) int64 {
	topic, _ := c.Inspect(1).Image().Topic("t")
	return topic.Partitions[0].Tier.End
}

func expectNothingSetAside(c *testbed.Cluster) {
	c.Helper()
	c.Sleep(2 * aPoint)
	if found := healthText(c); strings.Contains(found, "backup_") || setAside(c) != "" {
		c.Errorf("%q is set aside, and health finds: %s", setAside(c), found)
	}
}

func TestShorterLogTakesTheRestOfItsBackup(t *testing.T) {
	withOnlyReplica(t, nil, func(c *testbed.Cluster, id int) {
		write(c, c.Client(), "t", 0, "a b")
		c.CommitOffsets("g", "t", 1)
		goBack := snapshot(c, id)
		write(c, c.Client(), "t", 0, "c d e")
		c.CommitOffsets("g", "t", 4)
		sent := c.ReadAll("t", 0)
		goBack()
		c.Begin(id)
		testbed.ExpectSame(c.T, c.ReadAll("t", 0), sent)
		c.ExpectOffset("g", "t", 4)
		write(c, c.Client(), "t", 0, "f")
		expectNothingSetAside(c)
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "records after a restore", committed(c, "t", 0), "a b c d e f")
	})
}

func TestShorterLogDoesNotReuseTheOffsetsAfterItsBackup(t *testing.T) {
	withOnlyReplica(t, nil, func(c *testbed.Cluster, id int) {
		producer := newProducer(c)
		send(c, producer, 0, "a")
		c.Sleep(aPoint)
		disks := c.Members[id].Disks.Clone(machine.LoseNothing, c.Random)
		send(c, producer, 1, "b")
		c.Sleep(aPoint)
		lost := send(c, producer, 2, "c")
		c.Crash(machine.LoseNothing, id)
		c.Members[id].Disks = disks
		c.Begin(id)
		if next := send(c, newProducer(c), 0, "d"); next <= lost {
			c.Errorf("a new record has offset %d, and a lost one had %d", next, lost)
		}
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b d")
		expectNothingSetAside(c)
	})
}

// The backup replaces the batches of __consumer_offsets with a snapshot every ten minutes.
func TestShorterLogOfCommitsTakesThemFromASnapshot(t *testing.T) {
	inCluster(t, 1, []string{"firn.tier.checkpoint.interval.ms=3600000"}, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a b c d e")
		c.CommitOffsets("early", "t", 1)
		c.CommitOffsets("late", "t", 1)
		goBack := snapshot(c, 1)
		c.CommitOffsets("early", "t", 2)
		c.CommitOffsets("late", "t", 3)
		c.Sleep(11 * time.Minute)
		c.CommitOffsets("late", "t", 4)
		goBack()
		c.Begin(1)
		c.ExpectOffset("early", "t", 2)
		c.ExpectOffset("late", "t", 4)
		expectNothingSetAside(c)
	})
}

func TestShorterLogTakesItsBackupAfterAPowerLoss(t *testing.T) {
	withOnlyReplica(t, []string{"firn.log.flush.policy=os"}, func(c *testbed.Cluster, id int) {
		write(c, c.Client(), "t", 0, "a b c")
		c.Sleep(aPoint)
		c.Crash(machine.LoseAllUnsynced, id)
		c.Begin(id)
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b c")
	})
}

// newProducer returns the id of a new idempotent producer.
func newProducer(c *testbed.Cluster) int64 {
	c.Helper()
	id, _, err := c.Client().ProducerID(c.Ctx())
	c.Must(err)
	return id
}

// send sends one record of an idempotent producer to t, and returns its offset.
func send(c *testbed.Cluster, producer int64, sequence int32, value string) int64 {
	c.Helper()
	builder := record.NewBuilder(record.BuilderOptions{ProducerID: producer, BaseSequence: sequence})
	builder.Append(time.Now().UnixMilli(), nil, []byte(value))
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.TimeoutMillis = -1, 5000
	topic, _ := c.Inspect(c.Running()[0]).Image().Topic("t")
	request.Topics = []kmsg.ProduceRequestTopic{{
		Topic: "t", TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: builder.Build()}},
	}}
	response := testbed.Try(request.RequestWith(c.Ctx(), c.Client().Broker(c.LeaderOf("t", 0)))).OrFail(c.T)
	testbed.ExpectEqual(c.T, "error code", response.Topics[0].Partitions[0].ErrorCode, 0)
	return response.Topics[0].Partitions[0].BaseOffset
}

func TestShorterLogRecognizesRetriesOfTheRecordsThatItTakes(t *testing.T) {
	withOnlyReplica(t, nil, func(c *testbed.Cluster, id int) {
		write(c, c.Client(), "t", 0, "a")
		goBack := snapshot(c, id)
		producer := newProducer(c)
		send(c, producer, 0, "b")
		send(c, producer, 1, "c")
		goBack()
		c.Begin(id)
		testbed.ExpectEqual(c.T, "offset of a retry", send(c, producer, 1, "c"), 2)
		send(c, producer, 2, "d")
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b c d")
	})
}

func TestProducerIDsInTheBackupAreNotAssignedAgain(t *testing.T) {
	inCluster(t, 1, []string{"firn.tier.checkpoint.interval.ms=600000"}, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(kgo.DisableIdempotentWrite()), "t", 0, "a")
		goBack := snapshot(c, 1)
		send(c, newProducer(c), 0, "b")
		goBack()
		c.Begin(1)
		send(c, newProducer(c), 0, "c")
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b c")
	})
}

func TestShorterLogTakesTransactionsWithTheirOutcomes(t *testing.T) {
	withOnlyReplica(t, nil, func(c *testbed.Cluster, id int) {
		c.TransactInT("a=0", "b=1")
		goBack := snapshot(c, id)
		c.TransactInT("c=0", "d=1")
		open := c.Client(kgo.TransactionalID("open"))
		c.OpenInT(open, "e=2")
		goBack()
		c.Begin(id)
		want := "b=1 d=1 e=2 g=3"
		if id == 1 { // the coordinator has gone back too, so the transaction is aborted
			want = "b=1 d=1 g=3"
			c.Sleep(15 * time.Second)
		} else {
			c.Must(open.EndTransaction(c.Ctx(), kgo.TryCommit))
		}
		c.TransactInT("f=0", "g=3") // a single node's coordinator has an older epoch of this producer than the log
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), want)
	})
}

// The coordinator cannot reach broker 4, as if it had lost its decision.
func TestShorterLogCommitsATransactionThatWasDecidedAtTheRestorePoint(t *testing.T) {
	besideOnlyReplica(t, nil, func(c *testbed.Cluster) {
		goBack := snapshot(c, 4)
		producer := c.Client(kgo.TransactionalID("busy"))
		c.Must(producer.BeginTransaction())
		write(c, producer, "t", 0, "debit")
		c.Firewall.Block(testbed.Address(4), true)
		c.Must(producer.EndTransaction(c.Ctx(), kgo.TryCommit))
		goBack()
		c.Begin(4)
		testbed.ExpectEqual(c.T, "end with the marker", c.EndOf("t", 0), 2)
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "debit")
	})
}

func TestShorterLogContinuesAfterTheSegmentsThatWereUploadedSince(t *testing.T) {
	besideOnlyReplica(t, nil, func(c *testbed.Cluster) {
		write(c, c.Client(), "t", 0, "a")
		goBack := snapshot(c, 4)
		producer := newProducer(c)
		send(c, producer, 0, "b")
		c.Configure(1, "t", "firn.remote.roll.ms=1000")
		c.AwaitUploadOfT()
		c.Configure(1, "t", "firn.remote.roll.ms=3600000")
		write(c, c.Client(), "t", 0, "c d")
		goBack()
		testbed.ExpectEqual(c.T, "remote end", remoteEndOfT(c), 2)
		c.Begin(4)
		testbed.ExpectEqual(c.T, "offset of a retry", send(c, producer, 0, "b"), 1)
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b c d")
		expectNothingSetAside(c)
	})
}

func TestSnapshotOfAStoppedBrokerTakesItsBackup(t *testing.T) {
	besideOnlyReplica(t, nil, func(c *testbed.Cluster) {
		write(c, c.Client(), "t", 0, "a")
		c.Stop(4)
		goBack := snapshot(c, 4)
		c.Begin(4)
		write(c, c.Client(), "t", 0, "b c")
		goBack()
		c.Begin(4)
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b c")
	})
}

// Its disks look like those of a clean restart, so only the checkpoint of the start in between gives it away.
func TestSnapshotOfAStoppedSingleNodeIsRejected(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a")
		c.Stop(1)
		goBack := snapshot(c, 1)
		c.Begin(1)
		write(c, c.Client(), "t", 0, "b c")
		goBack()
		cfg, deps := c.Members[1].Setup()
		node, err := firn.Start(c.Ctx(), cfg, deps)
		if err == nil {
			c.Must(node.Stop(c.Ctx()))
		}
		testbed.ExpectWords(c.T, fmt.Sprint(err), "which the metadata lacks")
	})
}

func TestCleanRestartDoesNotWaitForTheBackup(t *testing.T) {
	withOnlyReplica(t, nil, func(c *testbed.Cluster, id int) {
		write(c, c.Client(), "t", 0, "a")
		c.Sleep(aPoint)
		c.Stop(id)
		c.BucketFault = new(objectstoretest.Stall())
		begun, limit := time.Now(), time.Second
		if id == 1 {
			limit += 3 * time.Second // for the ownership check
		}
		c.Begin(id)
		if took := time.Since(begun); took > limit {
			c.Errorf("the start took %v", took)
		}
		onAllNodes(c)
	})
}
