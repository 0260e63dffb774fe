//go:build integration

package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/restore"
)

// configure changes settings KEY=VALUE of a topic by way of a node. A quorum that has just lost a node may take some time.
func (c *cluster) configure(id int, topic string, settings ...string) {
	c.t.Helper()
	o := c.operator(id)
	defer o.client.Close()
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, topic
	for _, setting := range settings {
		change := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		name, value, _ := strings.Cut(setting, "=")
		change.Name, change.Value = name, &value
		resource.Configs = append(resource.Configs, change)
	}
	request.Resources = append(request.Resources, resource)
	c.within(20*time.Second, "the settings are changed", func() bool {
		response, err := ask[*kmsg.IncrementalAlterConfigsResponse](o, request)
		return err == nil && kerr.ErrorForCode(response.Resources[0].ErrorCode) == nil
	})
}

// offsetAt asks for one of the special offsets of a partition.
func (c *cluster) offsetAt(topic string, partition int32, timestamp int64) int64 {
	c.t.Helper()
	client := c.client()
	defer client.Close()
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = -1
	asked, of := kmsg.NewListOffsetsRequestTopic(), kmsg.NewListOffsetsRequestTopicPartition()
	of.Partition, of.Timestamp, asked.Topic = partition, timestamp, topic
	asked.Partitions = append(asked.Partitions, of)
	request.Topics = append(request.Topics, asked)
	found := try(request.RequestWith(c.context(), client)).orFail(c.t).Topics[0].Partitions[0]
	must(c.t, kerr.ErrorForCode(found.ErrorCode))
	return found.Offset
}

// ledByAnother finds a partition of a topic that some node does not lead.
func (c *cluster) ledByAnother(than int, topic string, partitions int32) int32 {
	c.t.Helper()
	for partition := range partitions {
		if c.leaderOf(topic, partition) != than {
			return partition
		}
	}
	c.t.Fatalf("node %d leads all of %s", than, topic)
	return -1
}

// History 19: the controller collects what was removed from the bucket, and is cut off after it has asked what there is.
// Meanwhile a partition is copied anew under its successor. None of that may go.
func TestACutOffControllerCollects(t *testing.T) {
	inCluster(t, 19, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		old := c.controller()
		c.createTopic("events", 3, tiered(map[string]string{"internal.segment.bytes": "4000", "local.retention.ms": "-2"}))
		partition := c.ledByAnother(old, "events", 3)
		sent := c.batches("events", partition, 0, 3000)
		c.eventually("it is in the bucket", func() bool { return c.offsetAt("events", partition, latestTiered) > 2900 })

		c.configure(old, "events", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "firn.undo.ms=0")
		c.sleep(14 * time.Minute) // its readers have a minute left
		c.holdUp(old, objectstore.And(objectstore.On(objectstore.OpList), objectstore.KeyContains("/seg/")), 25*time.Second)()
		c.cut(old)
		next := c.others(old)[0]
		c.configure(next, "events", "remote.storage.enable=true", "local.retention.ms=1")
		c.within(20*time.Second, "it is in the bucket again, and nowhere else", func() bool {
			return c.offsetAt("events", partition, earliestLocal) > 2900
		})
		c.sleep(time.Minute)
		c.heal()
		expectSame(t, c.read("events", partition, 0), sent)
	})
}

// checkpointer has checkpoints written when it likes: the segments of a topic whose settings have changed wait for one.
type checkpointer struct {
	c         *cluster
	partition int32 // of its topic
	sent      int
}

func (c *cluster) checkpointer(controller int) *checkpointer {
	c.t.Helper()
	c.createTopic("busy", 3, tiered(nil))
	w := &checkpointer{c: c, partition: c.ledByAnother(controller, "busy", 3)}
	w.write(controller)
	return w
}

// begin has a checkpoint begun, by way of a node.
func (w *checkpointer) begin(by int) {
	w.c.t.Helper()
	w.c.configure(by, "busy", fmt.Sprint("max.message.bytes=", 1_000_000+w.sent))
	w.c.batches("busy", w.partition, w.sent, 400)
	w.sent += 400
}

// write returns when it is written.
func (w *checkpointer) write(by int) {
	w.c.t.Helper()
	w.begin(by)
	w.c.within(20*time.Second, "a checkpoint has the settings", func() bool {
		return w.c.offsetAt("busy", w.partition, latestTiered) > int64(w.sent-400)
	})
}

// restorable checks that the newest checkpoint is whole, and has the topic as it was left.
func (w *checkpointer) restorable() {
	w.c.t.Helper()
	plan := try(restore.MakePlan(w.c.context(), restore.Options{Bucket: w.c.bucket})).orFail(w.c.t)
	if len(plan.Damaged) > 0 {
		w.c.t.Errorf("damaged are %v", plan.Damaged)
	}
	want := fmt.Sprint(1_000_000 + w.sent - 400)
	for _, topic := range plan.Topics {
		if got := topic.Configs["max.message.bytes"]; topic.Name == "busy" && got != want {
			w.c.t.Errorf("max.message.bytes is %s, and was %s", got, want)
		}
	}
}

// History 19: a checkpoint of the controller that is cut off arrives in the bucket behind its successor's.
func TestACheckpointArrivesLate(t *testing.T) {
	inCluster(t, 20, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		old := c.controller()
		w := c.checkpointer(old)
		put := objectstore.And(objectstore.On(objectstore.OpPut), objectstore.KeyContains("/meta/ckpt/"))
		arrives := c.holdUp(old, put, 25*time.Second)
		w.begin(old)
		arrives()
		c.isolate(old)
		w.write(c.others(old)[0])
		c.sleep(time.Minute)
		w.restorable()
	})
}

// History 19: a controller that was cut off leads again before it has looked at its checkpoints. What they are made of
// has been replaced by its successor's, though it says the same.
func TestAControllerThatWasReplacedWritesACheckpoint(t *testing.T) {
	inCluster(t, 21, 3, []string{"firn.tier.checkpoint.interval.ms=3600000"}, func(c *cluster) {
		c.begin(1, 2, 3)
		old := c.controller()
		c.createTopic("steady", 1, map[string]string{"retention.ms": "1000"})
		w := c.checkpointer(old)
		c.isolate(old)
		next := c.others(old)[0]
		c.configure(next, "steady", "retention.ms=2000")
		w.write(next)
		c.configure(next, "steady", "retention.ms=1000")
		for range command.KeptCheckpoints + 1 {
			w.write(next)
		}
		c.heal()
		for c.controllerOf(next) != old {
			c.isolate(c.controllerOf(next))
			c.sleep(3 * time.Second)
			c.heal()
			c.sleep(time.Second)
		}
		w.write(old)
		w.restorable()
	})
}
