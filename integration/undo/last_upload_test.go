//go:build integration

package undo

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// otherThanCoordinator returns a broker that does not coordinate a transactional id.
func otherThanCoordinator(c *testbed.Cluster, id string) int {
	found := c.Admin().FindTxnCoordinators(c.Ctx(), id)
	c.Must(found.Error())
	return int(found[id].NodeID)%3 + 1
}

// inBothTransactionVersions runs a scenario with a producer of the transactional id p.
func inBothTransactionVersions(t *testing.T, body func(c *testbed.Cluster, producer *kgo.Client)) {
	for _, version := range []int{1, 2} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			testbed.BesideUndoController(t, func(c *testbed.Cluster) {
				options := []kgo.Opt{kgo.TransactionalID("p"), kgo.TransactionTimeout(5 * time.Minute)}
				if version == 1 {
					versions := kversion.Stable()
					versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 11)
					versions.SetMaxKeyVersion(kmsg.EndTxn.Int16(), 4)
					options = append(options, kgo.MaxVersions(versions))
				}
				body(c, c.Client(options...))
			})
		})
	}
}

// The leader is down at the commit, so the marker is not written before the deletion.
//
// Undo of a topic and commit without a marker yet: it is committed.
func TestACommittedTransactionComesBackWithItsTopic(t *testing.T) {
	inBothTransactionVersions(t, func(c *testbed.Cluster, producer *kgo.Client) {
		_, _, err := producer.ProducerID(c.Ctx())
		c.Must(err)
		leader := otherThanCoordinator(c, "p")
		c.CreateOn([]int{leader}, "t", testbed.Tiered(nil))
		c.CreateOn([]int{4}, "other", nil)
		c.Must(producer.BeginTransaction())
		sent := testbed.Numbered("t", 0, 0, 10, 100)
		c.Produce(producer, sent...)
		c.Stop(leader)
		c.Must(producer.EndTransaction(c.Ctx(), kgo.TryCommit))
		c.DeleteTopic("t")

		c.Must(producer.BeginTransaction())
		continued := make(chan error, 1)
		producer.Produce(c.Ctx(), testbed.Numbered("other", 0, 0, 1, 10)[0], func(_ *kgo.Record, err error) { continued <- err })
		c.Sleep(5 * time.Second)
		c.Begin(leader)
		if p := c.UndoTopic("t", "").Deleted.Partitions[0]; p.Aborted != 0 {
			c.Errorf("the partition is %+v", p)
		}
		c.Must(<-continued)
		testbed.ExpectSame(c.T, c.CommittedRecords("t"), sent)
	})
}

func TestATransactionDoesNotContinueAfterAnUndo(t *testing.T) {
	inBothTransactionVersions(t, func(c *testbed.Cluster, producer *kgo.Client) {
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		c.Must(producer.BeginTransaction())
		c.Produce(producer, testbed.Numbered("t", 0, 0, 5, 100)...)
		c.DeleteTopic("t")
		c.UndoTopic("t", "")
		c.Sleep(2 * time.Second)
		if err := producer.ProduceSync(c.Ctx(), testbed.Numbered("t", 0, 5, 5, 100)...).FirstErr(); err == nil {
			c.Fatal("the aborted transaction accepts records")
		}
		next := c.Client(kgo.TransactionalID("p"))
		c.Must(next.BeginTransaction())
		sent := testbed.Numbered("t", 0, 0, 10, 100)
		c.Produce(next, sent...)
		c.Must(next.EndTransaction(c.Ctx(), kgo.TryCommit))
		c.Sleep(time.Second)
		testbed.ExpectSame(c.T, c.CommittedRecords("t"), sent)
	})
}

func TestADeletedTopicWithPausedUploadsComesBack(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{
			"remote.storage.enable": "true", "retention.ms": "-1", "remote.log.copy.disable": "true",
		})
		c.ProduceBatches("t", 0, 0, 100)
		c.DeleteTopic("t")
		if p := c.UndoTopic("t", "").Deleted.Partitions[0]; p.End != 100 {
			t.Errorf("the undo succeeds without --accept-loss and reports %+v, want 100 records", p)
		}
	})
}

//suite:compat
func TestALongLastUploadEnds(t *testing.T) {
	for _, history := range []string{"an open transaction", "a transaction at the end and a restart"} {
		t.Run(history, func(t *testing.T) {
			settings := []string{"firn.tier.upload.deadline.ms=20000", "firn.tier.reservation.ms=60000"}
			testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
				c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
				c.Begin(1, 4)
				refuse := objectstoretest.Refuse()
				c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"internal.segment.bytes": "4000"}))
				c.Sleep(time.Minute)
				c.BreakBucket(&refuse)
				if history == "an open transaction" {
					open := c.Client(kgo.TransactionalID("open"))
					testbed.Must(t, open.BeginTransaction())
					c.Produce(open, testbed.Numbered("t", 0, 0, 1, 100)...)
				}
				client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
				for i := range 30 {
					c.Produce(client, testbed.Numbered("t", 0, 20*i, 20, 100)...)
				}
				if history != "an open transaction" {
					open := c.Client(kgo.TransactionalID("open"))
					testbed.Must(t, open.BeginTransaction())
					c.Produce(open, testbed.Numbered("t", 0, 600, 1, 100)...)
				}
				c.DeleteTopic("t")
				c.Sleep(5 * time.Second)
				if history != "an open transaction" {
					c.Restart(1)
				}
				c.BreakBucket(nil)
				c.Members[1].Bucket.SetRules(objectstoretest.Rule{ // 150 s for all segments
					When: objectstoretest.And(objectstoretest.On(objectstore.OpPut), objectstoretest.KeyContains(".seg")),
					Then: objectstoretest.Delay(5 * time.Second),
				})
				c.Sleep(7 * time.Minute)
				if p := c.DeletedTopics()[0].Partitions[0]; p.State == view.UndoUploading {
					t.Errorf("after seven minutes the partition is %+v", p)
				}
			})
		})
	}
}

func TestDeletingATopicFreesAFullDisk(t *testing.T) {
	for _, open := range []bool{false, true} {
		t.Run(fmt.Sprint("open transaction: ", open), func(t *testing.T) {
			testbed.BesideUndoController(t, func(c *testbed.Cluster) {
				c.CreateOn([]int{1}, "t", map[string]string{"remote.storage.enable": "true"})
				producer := c.Client(kgo.TransactionalID("open"))
				c.ProduceBatches("t", 0, 0, 300)
				if open {
					testbed.Must(t, producer.BeginTransaction())
					c.Produce(producer, testbed.Numbered("t", 0, 300, 1, 100)...)
				}
				c.Members[1].Disks.Files.SetFreeBytes(30_000)
				c.Sleep(20 * time.Second)
				c.DeleteTopic("t")
				c.Sleep(40 * time.Second)
				if p := c.DeletedTopics()[0].Partitions[0]; p.State == view.UndoUploading {
					t.Errorf("the partition is %+v; health: %s", p, c.Findings(4))
				}
				c.Members[1].Disks.Files.SetFreeBytes(1 << 40)
			})
		})
	}
}
