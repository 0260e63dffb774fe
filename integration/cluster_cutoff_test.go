//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/restore"
)

// ledByAnother finds a partition of a topic that some node does not lead.
func ledByAnother(c *testbed.Cluster, than int, topic string, partitions int32) int32 {
	c.Helper()
	for partition := range partitions {
		if c.LeaderOf(topic, partition) != than {
			return partition
		}
	}
	c.Fatalf("node %d leads all of %s", than, topic)
	return -1
}

// History 19: the controller collects what was removed from the bucket, and is cut off after it has asked what there is.
// Meanwhile a partition is copied anew under its successor. None of that may go.
func TestACutOffControllerCollects(t *testing.T) {
	testbed.InCluster(t, 19, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		old := c.Controller()
		c.CreateTopic("events", 3, testbed.Tiered(map[string]string{"internal.segment.bytes": "4000", "local.retention.ms": "-2"}))
		partition := ledByAnother(c, old, "events", 3)
		sent := c.ProduceBatches("events", partition, 0, 3000)
		eventually(c.Clients, "it is in the bucket", func() bool { return c.OffsetAt("events", partition, testbed.LatestTiered) > 2900 })

		c.Configure(old, "events", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "firn.undo.ms=0")
		c.Sleep(14 * time.Minute) // its readers have a minute left
		c.HoldUp(old, objectstore.And(objectstore.On(objectstore.OpList), objectstore.KeyContains("/seg/")), 25*time.Second)()
		c.Cut(old)
		next := c.Others(old)[0]
		c.Configure(next, "events", "remote.storage.enable=true", "local.retention.ms=1")
		c.Within(20*time.Second, "it is in the bucket again, and nowhere else", func() bool {
			return c.OffsetAt("events", partition, testbed.EarliestLocal) > 2900
		})
		c.Sleep(time.Minute)
		c.Heal()
		testbed.ExpectSame(t, c.Read("events", partition, 0), sent)
	})
}

// checkpointer has checkpoints written when it likes: the segments of a topic whose settings have changed wait for one.
type checkpointer struct {
	c         *testbed.Cluster
	partition int32 // of its topic
	sent      int
}

func newCheckpointer(c *testbed.Cluster, controller int) *checkpointer {
	c.Helper()
	c.CreateTopic("busy", 3, testbed.Tiered(nil))
	w := &checkpointer{c: c, partition: ledByAnother(c, controller, "busy", 3)}
	w.write(controller)
	return w
}

// begin has a checkpoint begun, by way of a node.
func (w *checkpointer) begin(by int) {
	w.c.Helper()
	w.c.Configure(by, "busy", fmt.Sprint("max.message.bytes=", 1_000_000+w.sent))
	w.c.ProduceBatches("busy", w.partition, w.sent, 400)
	w.sent += 400
}

// write returns when it is written.
func (w *checkpointer) write(by int) {
	w.c.Helper()
	w.begin(by)
	w.c.Within(20*time.Second, "a checkpoint has the settings", func() bool {
		return w.c.OffsetAt("busy", w.partition, testbed.LatestTiered) > int64(w.sent-400)
	})
}

// restorable checks that the newest checkpoint is whole, and has the topic as it was left.
func (w *checkpointer) restorable() {
	w.c.Helper()
	plan := testbed.Try(restore.MakePlan(w.c.Ctx(), restore.Options{Bucket: w.c.Bucket})).OrFail(w.c.T)
	if len(plan.Damaged) > 0 {
		w.c.Errorf("damaged are %v", plan.Damaged)
	}
	want := fmt.Sprint(1_000_000 + w.sent - 400)
	for _, topic := range plan.Topics {
		if got := topic.Configs["max.message.bytes"]; topic.Name == "busy" && got != want {
			w.c.Errorf("max.message.bytes is %s, and was %s", got, want)
		}
	}
}

// History 19: a checkpoint of the controller that is cut off arrives in the bucket behind its successor's.
func TestACheckpointArrivesLate(t *testing.T) {
	testbed.InCluster(t, 20, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		old := c.Controller()
		w := newCheckpointer(c, old)
		put := objectstore.And(objectstore.On(objectstore.OpPut), objectstore.KeyContains("/meta/ckpt/"))
		arrives := c.HoldUp(old, put, 25*time.Second)
		w.begin(old)
		arrives()
		c.Isolate(old)
		w.write(c.Others(old)[0])
		c.Sleep(time.Minute)
		w.restorable()
	})
}

// History 19: a controller that was cut off leads again before it has looked at its checkpoints. What they are made of
// has been replaced by its successor's, though it says the same.
func TestAControllerThatWasReplacedWritesACheckpoint(t *testing.T) {
	testbed.InCluster(t, 21, 3, []string{"firn.tier.checkpoint.interval.ms=3600000"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		old := c.Controller()
		c.CreateTopic("steady", 1, map[string]string{"retention.ms": "1000"})
		w := newCheckpointer(c, old)
		c.Isolate(old)
		next := c.Others(old)[0]
		c.Configure(next, "steady", "retention.ms=2000")
		w.write(next)
		c.Configure(next, "steady", "retention.ms=1000")
		for range command.KeptCheckpoints + 1 {
			w.write(next)
		}
		c.Heal()
		for c.ControllerOf(next) != old {
			c.Isolate(c.ControllerOf(next))
			c.Sleep(3 * time.Second)
			c.Heal()
			c.Sleep(time.Second)
		}
		w.write(old)
		w.restorable()
	})
}
