//go:build integration

package integration

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/tiering/objectstore"
)

func (c *cluster) committedRecords(topic string) []*kgo.Record {
	read := c.everything(topic, 0, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	return slices.DeleteFunc(read, func(r *kgo.Record) bool { return r.Attrs.IsControl() })
}

// otherThanCoordinator returns a broker that does not coordinate a transactional id.
func (c *cluster) otherThanCoordinator(id string) int {
	found := c.admin().FindTxnCoordinators(c.context(), id)
	must(c.t, found.Error())
	return int(found[id].NodeID)%3 + 1
}

// inBothTransactionVersions runs a scenario with a producer of the transactional id p.
func inBothTransactionVersions(t *testing.T, body func(c *cluster, producer *kgo.Client)) {
	for _, version := range []int{1, 2} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			besideUndoController(t, func(c *cluster) {
				options := []kgo.Opt{kgo.TransactionalID("p"), kgo.TransactionTimeout(5 * time.Minute)}
				if version == 1 {
					versions := kversion.Stable()
					versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 11)
					versions.SetMaxKeyVersion(kmsg.EndTxn.Int16(), 4)
					options = append(options, kgo.MaxVersions(versions))
				}
				body(c, c.client(options...))
			})
		})
	}
}

// The leader is down at the commit, so the marker is not written before the deletion.
func TestACommittedTransactionComesBackWithItsTopic(t *testing.T) {
	inBothTransactionVersions(t, func(c *cluster, producer *kgo.Client) {
		_, _, err := producer.ProducerID(c.context())
		must(c.t, err)
		leader := c.otherThanCoordinator("p")
		c.createOn([]int{leader}, "t", tiered(nil))
		c.createOn([]int{4}, "other", nil)
		must(c.t, producer.BeginTransaction())
		sent := numbered("t", 0, 0, 10, 100)
		c.produce(producer, sent...)
		c.stop(leader)
		must(c.t, producer.EndTransaction(c.context(), kgo.TryCommit))
		c.deleteTopic("t")

		must(c.t, producer.BeginTransaction())
		continued := make(chan error, 1)
		producer.Produce(c.context(), numbered("other", 0, 0, 1, 10)[0], func(_ *kgo.Record, err error) { continued <- err })
		c.sleep(5 * time.Second)
		c.begin(leader)
		if p := c.undoTopic("t", "").Deleted.Partitions[0]; p.Aborted != 0 {
			c.t.Errorf("the partition is %+v", p)
		}
		must(c.t, <-continued)
		expectSame(c.t, c.committedRecords("t"), sent)
	})
}

func TestATransactionDoesNotContinueAfterAnUndo(t *testing.T) {
	inBothTransactionVersions(t, func(c *cluster, producer *kgo.Client) {
		c.createOn([]int{1, 2, 3}, "t", tiered(nil))
		must(c.t, producer.BeginTransaction())
		c.produce(producer, numbered("t", 0, 0, 5, 100)...)
		c.deleteTopic("t")
		c.undoTopic("t", "")
		c.sleep(2 * time.Second)
		if err := producer.ProduceSync(c.context(), numbered("t", 0, 5, 5, 100)...).FirstErr(); err == nil {
			c.t.Fatal("the aborted transaction accepts records")
		}
		next := c.client(kgo.TransactionalID("p"))
		must(c.t, next.BeginTransaction())
		sent := numbered("t", 0, 0, 10, 100)
		c.produce(next, sent...)
		must(c.t, next.EndTransaction(c.context(), kgo.TryCommit))
		c.sleep(time.Second)
		expectSame(c.t, c.committedRecords("t"), sent)
	})
}

func TestADeletedTopicWithPausedUploadsComesBack(t *testing.T) {
	besideUndoController(t, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", map[string]string{
			"remote.storage.enable": "true", "retention.ms": "-1", "remote.log.copy.disable": "true",
		})
		c.batches("t", 0, 0, 100)
		c.deleteTopic("t")
		if p := c.undoTopic("t", "").Deleted.Partitions[0]; p.End != 100 {
			t.Errorf("the undo succeeds without --accept-loss and reports %+v, want 100 records", p)
		}
	})
}

func TestALongLastUploadEnds(t *testing.T) {
	for _, history := range []string{"an open transaction", "a transaction at the end and a restart"} {
		t.Run(history, func(t *testing.T) {
			settings := []string{"firn.tier.upload.deadline.ms=20000", "firn.tier.reservation.ms=60000"}
			inCluster(t, 1, 0, settings, func(c *cluster) {
				c.voters, c.brokers = []int{4}, []string{address(4)}
				c.begin(1, 4)
				refuse := objectstore.Refuse()
				c.createOn([]int{1}, "t", tiered(map[string]string{"internal.segment.bytes": "4000"}))
				c.sleep(time.Minute)
				c.breakBucket(&refuse)
				if history == "an open transaction" {
					open := c.client(kgo.TransactionalID("open"))
					must(t, open.BeginTransaction())
					c.produce(open, numbered("t", 0, 0, 1, 100)...)
				}
				client := c.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
				for i := range 30 {
					c.produce(client, numbered("t", 0, 20*i, 20, 100)...)
				}
				if history != "an open transaction" {
					open := c.client(kgo.TransactionalID("open"))
					must(t, open.BeginTransaction())
					c.produce(open, numbered("t", 0, 600, 1, 100)...)
				}
				c.deleteTopic("t")
				c.sleep(5 * time.Second)
				if history != "an open transaction" {
					c.restart(1)
				}
				c.breakBucket(nil)
				c.members[1].bucket.SetRules(objectstore.Rule{ // 150 s for all segments
					When: objectstore.And(objectstore.On(objectstore.OpPut), objectstore.KeyContains(".seg")),
					Then: objectstore.Delay(5 * time.Second),
				})
				c.sleep(7 * time.Minute)
				if p := c.deletedTopics()[0].Partitions[0]; p.State == view.UndoUploading {
					t.Errorf("after seven minutes the partition is %+v", p)
				}
			})
		})
	}
}

func TestDeletingATopicFreesAFullDisk(t *testing.T) {
	for _, open := range []bool{false, true} {
		t.Run(fmt.Sprint("open transaction: ", open), func(t *testing.T) {
			besideUndoController(t, func(c *cluster) {
				c.createOn([]int{1}, "t", map[string]string{"remote.storage.enable": "true"})
				producer := c.client(kgo.TransactionalID("open"))
				c.batches("t", 0, 0, 300)
				if open {
					must(t, producer.BeginTransaction())
					c.produce(producer, numbered("t", 0, 300, 1, 100)...)
				}
				c.members[1].disks.Files.SetFreeBytes(30_000)
				c.sleep(20 * time.Second)
				c.deleteTopic("t")
				c.sleep(40 * time.Second)
				if p := c.deletedTopics()[0].Partitions[0]; p.State == view.UndoUploading {
					t.Errorf("the partition is %+v; health: %s", p, c.findings(4))
				}
				c.members[1].disks.Files.SetFreeBytes(1 << 40)
			})
		})
	}
}
