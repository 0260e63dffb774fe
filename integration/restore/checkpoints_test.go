//go:build integration

package restore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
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

// The controller collects what was removed from the bucket, and is cut off after it has asked what there is.
// Meanwhile a partition is copied anew under its successor. None of that may go.
//
//suite:compat
func TestGarbageCollectionByIsolatedControllerSparesNewUploads(t *testing.T) {
	testbed.InCluster(t, 19, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		old := c.Controller()
		c.CreateTopic("events", 3, testbed.Tiered(map[string]string{"internal.segment.bytes": "4000", "local.retention.ms": "-2"}))
		partition := ledByAnother(c, old, "events", 3)
		sent := c.ProduceBatches("events", partition, 0, 3000)
		c.WaitUntil("it is in the bucket", func() bool { return c.OffsetAt("events", partition, testbed.LatestTiered) > 2900 })

		c.Configure(old, "events", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "firn.undo.ms=0")
		c.Sleep(14 * time.Minute) // its readers have a minute left
		c.HoldUp(old, objectstoretest.And(objectstoretest.On(objectstore.OpList), objectstoretest.KeyContains("/seg/")), 25*time.Second)()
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
	// After failovers, the upload may also wait a minute for a restore point.
	w.c.Within(80*time.Second, "a checkpoint has the settings", func() bool {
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

// A checkpoint of the controller that is cut off arrives in the bucket behind its successor's.
func TestCheckpointArrivesLate(t *testing.T) {
	testbed.InCluster(t, 20, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		old := c.Controller()
		w := newCheckpointer(c, old)
		put := objectstoretest.And(objectstoretest.On(objectstore.OpPut), objectstoretest.KeyContains("/meta/ckpt/"))
		arrives := c.HoldUp(old, put, 25*time.Second)
		w.begin(old)
		arrives()
		c.Isolate(old)
		w.write(c.Others(old)[0])
		c.Sleep(time.Minute)
		w.restorable()
	})
}

// A controller that was cut off leads again before it has looked at its checkpoints. What they are made of
// has been replaced by its successor's, though it says the same.
func TestCheckpointIsWrittenByReplacedController(t *testing.T) {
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

// expectWatermark checks partition 0 of the only topic in the newest checkpoint, and returns that checkpoint.
func expectWatermark(c *testbed.Cluster, offset int64) *checkpoint.Checkpoint {
	c.Helper()
	read := testbed.Try(checkpoint.Read(c.Ctx(), c.Bucket, c.ClusterID())).OrFail(c.T)
	topics := read.Topics
	for _, deleted := range read.Deleted {
		topics = append(topics, deleted.Topic)
	}
	if got := topics[0].Partitions[0].Watermark; !got.Known || got.Offset != offset || len(read.Damaged) > 0 {
		c.Errorf("the checkpoint has the watermark %+v, want offset %d; damaged are %v", got, offset, read.Damaged)
	}
	return read
}

func TestCheckpointWatermarksAndStaticSettingsSurviveFailover(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Member(2).Settings = append(c.Member(2).Settings, "log.retention.hours=1000")
		c.Begin(1, 2, 3)
		controller := c.Controller()
		c.CreateOn([]int{controller}, "events", testbed.Tiered(nil))
		c.ProduceBatches("events", 0, 0, 300)
		c.Sleep(2 * time.Minute)
		idle := expectWatermark(c, 300).Root.Key()
		c.Sleep(5 * time.Minute)
		if newest := expectWatermark(c, 300).Root.Key(); newest != idle {
			t.Errorf("an idle cluster has written %s", newest)
		}
		c.Crash(machine.LoseAllUnsynced, controller)
		c.Sleep(time.Minute)
		c.DeleteTopic("events")
		c.Sleep(2 * time.Minute)
		read := expectWatermark(c, 300)
		if got := read.Root.StaticConfigs["log.retention.ms"]; got != "3600000000" || len(read.Deleted) != 1 {
			t.Errorf("log.retention.ms is %q, and %d topics are deleted", got, len(read.Deleted))
		}
	})
}

func TestCheckpointAfterRestoreHasMarginOfLostCluster(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateOn([]int{1}, "events", oneSegment())
		c.Sleep(10 * time.Second)
		produceEmpty(c, "events", 200_000)
		c.Sleep(2 * time.Minute)
		lost := expectWatermark(c, 200_000).Topics[0].Partitions[0].Watermark
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Wipe(1)
		c.Restore(1, firn.RestoreOptions{})
		c.Start(1)
		got := expectWatermark(c, 200_000).Topics[0].Partitions[0].Watermark
		if lost.Margin < 2*checkpoint.MinMargin || got.Margin < lost.Margin*9/10 {
			t.Errorf("the margin is %d after %d", got.Margin, lost.Margin)
		}
	})
}

// oneSegment returns the settings of a tiered topic that uploads nothing for an hour.
func oneSegment() map[string]string {
	return map[string]string{"remote.storage.enable": "true", "segment.bytes": "1073741824"}
}

// produceEmpty writes records without keys and values to partition 0.
func produceEmpty(c *testbed.Cluster, topic string, count int) {
	c.Helper()
	client := c.Client()
	defer client.Close()
	for left := count; left > 0; left -= 10_000 {
		records := make([]*kgo.Record, min(left, 10_000))
		for i := range records {
			records[i] = &kgo.Record{Topic: topic}
		}
		c.Must(client.ProduceSync(c.Ctx(), records...).FirstErr())
	}
}

func TestCheckpointMarginExceededInOutageIsReported(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		controller := c.Controller()
		c.CreateOn(c.Others(controller)[:1], "events", oneSegment())
		c.Sleep(2 * time.Minute)
		c.BreakBucket(new(objectstoretest.Refuse()))
		produceEmpty(c, "events", checkpoint.MinMargin)
		c.Sleep(time.Minute)
		if found := c.Findings(controller); strings.Contains(found, "offsets_unprotected") {
			t.Errorf("within the margin: %s", found)
		}
		produceEmpty(c, "events", 7)
		c.Sleep(time.Minute)
		testbed.ExpectWords(t, c.Findings(controller), "warning offsets_unprotected: 1 partition of topic events has outrun",
			"7 offsets")
		c.BreakBucket(nil)
		c.Sleep(2 * time.Minute)
		expectWatermark(c, checkpoint.MinMargin+7)
		if found := c.Findings(controller); strings.Contains(found, "offsets_unprotected") {
			t.Errorf("after the outage: %s", found)
		}
	})
}

func TestCheckpointHasSettingsBeforeNextSegment(t *testing.T) {
	testbed.InScenario(t, 83, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.ProduceTimed("events", 0, 300)
		s.AwaitRemoteOnly("events")
		s.AlterTopic("events", "max.message.bytes=222222")
		s.ProduceTimed("events", 300, 300)
		s.AwaitRemoteOnly("events") // within seconds, not a minute
		s.LoseDisks()
		s.Restore(firn.RestoreOptions{})
		expectSetting(s, "events", "max.message.bytes", "222222")
	})
}

// Kafka Streams deletes the records of a repartition topic as soon as it has processed them.
func TestCheckpointMarginExceededIsReportedAfterDeletion(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		configs := oneSegment()
		configs["firn.undo.ms"] = "0"
		c.CreateOn([]int{1}, "t", configs)
		c.Sleep(2 * time.Minute)
		c.BreakBucket(new(objectstoretest.Refuse()))
		const end = checkpoint.MinMargin + 7
		produceEmpty(c, "t", end)
		testbed.Must(t, c.DeleteBelow(end))
		c.Sleep(2 * time.Minute)
		found := c.Findings(1)
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Wipe(1)
		c.BreakBucket(nil)
		next := endOf(t, c.Restore(1, firn.RestoreOptions{}), "t").NextOffset
		c.Start(1)
		if next < end && !strings.Contains(found, "offsets_unprotected") {
			t.Errorf("offsets from %d to %d are reused, and health had reported only: %s", next, end, found)
		}
	})
}
