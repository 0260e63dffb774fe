//go:build integration

package integration

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// These tests use the share group q, and partition 0 of their topics.

func resetOfQueue(topic string, start int64) kmsg.Request {
	request := apitest.Names{Group: "q", Topic: topic}.Request(wire.KeyAlterShareGroupOffsets)
	request.(*kmsg.AlterShareGroupOffsetsRequest).Topics[0].Partitions[0].StartOffset = start
	return request
}

func (c *cluster) queueOffsets() kadm.ShareOffsets {
	c.t.Helper()
	described := try(c.admin().DescribeShareGroupOffsets(c.context(), "q")).orFail(c.t)["q"]
	must(c.t, described.Err)
	return described.Offsets
}

func (c *cluster) expectQueueAt(topic string, start, lag int64) {
	c.t.Helper()
	if got, found := c.queueOffsets()[topic][0]; !found || got.StartOffset != start || got.Lag != lag {
		c.t.Fatalf("the group has %+v in %s, want start offset %d and lag %d", got, topic, start, lag)
	}
}

// acceptQueued receives count records, and accepts all but some of the last poll.
func (c *cluster) acceptQueued(topic string, count int, held ...int64) *kgo.Client {
	c.t.Helper()
	member := c.client(kgo.ShareGroup("q"), kgo.ConsumeTopics(topic), kgo.ShareMaxRecordsStrict())
	ctx, cancel := context.WithTimeout(c.context(), 20*time.Second)
	defer cancel()
	got := 0
	for got < count && ctx.Err() == nil {
		for _, record := range member.PollFetches(ctx).Records() {
			if got++; !slices.Contains(held, record.Offset) {
				record.Ack(kgo.AckAccept)
			}
		}
	}
	if got != count {
		c.t.Fatalf("received %d records of %s, want %d", got, topic, count)
	}
	must(c.t, member.FlushAcks(ctx))
	return member
}

func TestShareGroupIsMonitored(t *testing.T) {
	besideUndoController(t, func(c *cluster) {
		for i, topic := range []string{"other", "t"} { // at least one leader is not the coordinator
			c.createOn([]int{i + 1}, topic, nil)
			c.batches(topic, 0, 0, 20)
			c.answers(c.client(), resetOfQueue(topic, 2))
			c.expectQueueAt(topic, 2, 18)
		}
		c.answers(c.client(), resetOfQueue("t", -5), kafka.InvalidRequest)
		c.answers(c.client(), resetOfQueue("missing", 0), kafka.UnknownTopicOrPartition)
		v, path := c.visitor(3), "/groups/q"
		v.calls("DELETE "+path+"/offsets?topic=other", nil, http.StatusOK)

		member := c.acceptQueued("t", 18, 5, 9)
		c.expectQueueAt("t", 5, 2)
		c.answers(c.client(), resetOfQueue("t", 0), kafka.NonEmptyGroup)
		shown := sees[view.Group](v, path)
		expectEqual(t, "records in progress", *shown.Share,
			view.ShareGroup{Partitions: []view.SharePartition{{Members: 1, Held: 2, Deliveries: 1}}, Held: []int{2}})
		expectEqual(t, "lag", shown.Summary.Lag, 2)
		expectEqual(t, "lag in the list", sees[view.Groups](v, "/groups").Groups[0].Lag, 2)
		_, metrics := c.get(int(shown.Coordinator), "/metrics")
		expectWords(t, metrics, `kafka_sharegroup_lag{partition="0",sharegroup="q",topic="t"} 2`+"\n",
			`kafka_sharegroup_members{sharegroup="q"} 1`)
		if strings.Contains(metrics, `consumergroup="q"`) {
			t.Error("the share group has metrics of a consumer group")
		}
		c.sleep(13 * time.Minute)
		expectWords(t, c.findings(1), "groups_stuck")

		member.Close()
		plan := sees[view.ResetPlan](v, path+"/reset?to=start")
		v.calls("POST "+path+"/reset", view.Reset{Partitions: plan.Partitions}, http.StatusOK)
		c.expectQueueAt("t", 0, 20)
	})
}

func TestShareStateSurvivesRestoreAndUndo(t *testing.T) {
	besideUndoController(t, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "deleted", tiered(map[string]string{"firn.remote.delete": "false"}))
		c.createOn([]int{1, 2, 3}, "local", map[string]string{"remote.storage.enable": "false"})
		for _, topic := range []string{"deleted", "local"} {
			c.batches(topic, 0, 0, 20)
			c.answers(c.client(), resetOfQueue(topic, 0))
			c.acceptQueued(topic, 20, 15).Close()
		}
		c.deleteTopic("deleted")
		c.sleep(time.Minute)
		if got := c.queueOffsets(); len(got) != 1 {
			t.Errorf("after the deletion the group has %+v", got)
		}
		c.crash(loseAllUnsynced, 1, 2, 3, 4)
		c.wipe(1, 2, 3, 4)
		if report := c.restore(4, firn.RestoreOptions{}); len(report.Clamps) != 1 || len(report.NotCommitted) > 0 {
			t.Errorf("moved back %+v, not committed %v", report.Clamps, report.NotCommitted)
		}
		c.begin(1, 2, 3, 4)
		c.batches("local", 0, 0, 30)
		c.acceptQueued("local", 30).Close()
		c.undoTopic("deleted", `{"as":"back"}`)
		ceiling := c.ceilingOf("back")
		c.expectQueueAt("back", 15, 1)
		c.batches("back", 0, 20, 3)
		c.expectQueueAt("back", 15, 4+ceiling-20) // the lag counts the gap
		c.acceptQueued("back", 4).Close()
		c.expectQueueAt("back", ceiling+3, 0)
	})
}

func TestShareGroupPermissionsAndSettings(t *testing.T) {
	underACLs(t, func(c *cluster) {
		c.createTopic("hidden", 1, nil)
		c.answers(c.client(), resetOfQueue("hidden", 0))
		c.changeACLs(apitest.CreateACLs("ALLOW alice ALL GROUP q"))
		alice, names := c.aliceAt(1), apitest.Names{Group: "q", Topic: "hidden"}
		for _, key := range []int16{wire.KeyDescribeShareGroupOffsets, wire.KeyDeleteShareGroupOffsets} {
			c.answers(alice, names.Request(key), kafka.TopicAuthorizationFailed)
		}
		c.answers(alice, resetOfQueue("hidden", 7), kafka.TopicAuthorizationFailed)
		c.expectQueueAt("hidden", 0, 0)
		if got := try(kadm.NewClient(alice).DescribeShareGroupOffsets(c.context(), "q")).orFail(t)["q"]; len(got.Offsets) > 0 {
			t.Errorf("alice sees %+v", got)
		}
		c.answers(alice, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "q",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.heartbeat.interval.ms", Value: new("7000")}},
		}}})
		c.sleep(time.Second)
		joined := c.answers(c.client(), &kmsg.ShareGroupHeartbeatRequest{GroupID: "q", MemberID: "m", SubscribedTopicNames: []string{"hidden"}})
		expectEqual(t, "heartbeat interval", joined.(*kmsg.ShareGroupHeartbeatResponse).HeartbeatIntervalMillis, 7000)
		c.answers(alice, names.Request(wire.KeyShareGroupDescribe), kafka.TopicAuthorizationFailed)
	})
}
