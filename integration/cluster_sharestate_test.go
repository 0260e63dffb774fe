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
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

// These tests use the share group q, and partition 0 of their topics.

func resetOfQueue(topic string, start int64) kmsg.Request {
	request := apitest.Names{Group: "q", Topic: topic}.Request(wire.KeyAlterShareGroupOffsets)
	request.(*kmsg.AlterShareGroupOffsetsRequest).Topics[0].Partitions[0].StartOffset = start
	return request
}

func queueOffsets(c *testbed.Cluster) kadm.ShareOffsets {
	c.Helper()
	described := testbed.Try(c.Admin().DescribeShareGroupOffsets(c.Ctx(), "q")).OrFail(c.T)["q"]
	c.Must(described.Err)
	return described.Offsets
}

func expectQueueAt(c *testbed.Cluster, topic string, start, lag int64) {
	c.Helper()
	if got, found := queueOffsets(c)[topic][0]; !found || got.StartOffset != start || got.Lag != lag {
		c.Fatalf("the group has %+v in %s, want start offset %d and lag %d", got, topic, start, lag)
	}
}

// acceptQueued receives count records, and accepts all but some of the last poll.
func acceptQueued(c *testbed.Cluster, topic string, count int, held ...int64) *kgo.Client {
	c.Helper()
	member := c.Client(kgo.ShareGroup("q"), kgo.ConsumeTopics(topic), kgo.ShareMaxRecordsStrict())
	ctx, cancel := context.WithTimeout(c.Ctx(), 20*time.Second)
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
		c.Fatalf("received %d records of %s, want %d", got, topic, count)
	}
	c.Must(member.FlushAcks(ctx))
	return member
}

func TestShareGroupIsMonitored(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		for i, topic := range []string{"other", "t"} { // at least one leader is not the coordinator
			c.CreateOn([]int{i + 1}, topic, nil)
			c.ProduceBatches(topic, 0, 0, 20)
			c.ExpectErrors(c.Client(), resetOfQueue(topic, 2))
			expectQueueAt(c, topic, 2, 18)
		}
		c.ExpectErrors(c.Client(), resetOfQueue("t", -5), kafka.InvalidRequest)
		c.ExpectErrors(c.Client(), resetOfQueue("missing", 0), kafka.UnknownTopicOrPartition)
		v, path := newVisitor(c, 3), "/groups/q"
		v.calls("DELETE "+path+"/offsets?topic=other", nil, http.StatusOK)

		member := acceptQueued(c, "t", 18, 5, 9)
		expectQueueAt(c, "t", 5, 2)
		c.ExpectErrors(c.Client(), resetOfQueue("t", 0), kafka.NonEmptyGroup)
		shown := sees[view.Group](v, path)
		testbed.ExpectEqual(t, "records in progress", *shown.Share,
			view.ShareGroup{Partitions: []view.SharePartition{{Members: 1, Held: 2, Deliveries: 1}}, Held: []int{2}})
		testbed.ExpectEqual(t, "lag", shown.Summary.Lag, 2)
		testbed.ExpectEqual(t, "lag in the list", sees[view.Groups](v, "/groups").Groups[0].Lag, 2)
		_, metrics := c.Get(int(shown.Coordinator), "/metrics")
		testbed.ExpectWords(t, metrics, `kafka_sharegroup_lag{partition="0",sharegroup="q",topic="t"} 2`+"\n",
			`kafka_sharegroup_members{sharegroup="q"} 1`)
		if strings.Contains(metrics, `consumergroup="q"`) {
			t.Error("the share group has metrics of a consumer group")
		}
		c.Sleep(13 * time.Minute)
		testbed.ExpectWords(t, c.Findings(1), "groups_stuck")

		member.Close()
		plan := sees[view.ResetPlan](v, path+"/reset?to=start")
		v.calls("POST "+path+"/reset", view.Reset{Partitions: plan.Partitions}, http.StatusOK)
		expectQueueAt(c, "t", 0, 20)
	})
}

func TestShareStateSurvivesRestoreAndUndo(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "deleted", testbed.Tiered(map[string]string{"firn.remote.delete": "false"}))
		c.CreateOn([]int{1, 2, 3}, "local", map[string]string{"remote.storage.enable": "false"})
		for _, topic := range []string{"deleted", "local"} {
			c.ProduceBatches(topic, 0, 0, 20)
			c.ExpectErrors(c.Client(), resetOfQueue(topic, 0))
			acceptQueued(c, topic, 20, 15).Close()
		}
		c.DeleteTopic("deleted")
		c.Sleep(time.Minute)
		if got := queueOffsets(c); len(got) != 1 {
			t.Errorf("after the deletion the group has %+v", got)
		}
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3, 4)
		c.Wipe(1, 2, 3, 4)
		if report := c.Restore(4, firn.RestoreOptions{}); len(report.Clamps) != 1 || len(report.NotCommitted) > 0 {
			t.Errorf("moved back %+v, not committed %v", report.Clamps, report.NotCommitted)
		}
		c.Begin(1, 2, 3, 4)
		c.ProduceBatches("local", 0, 0, 30)
		acceptQueued(c, "local", 30).Close()
		c.UndoTopic("deleted", `{"as":"back"}`)
		ceiling := c.CeilingOf("back")
		expectQueueAt(c, "back", 15, 1)
		c.ProduceBatches("back", 0, 20, 3)
		expectQueueAt(c, "back", 15, 4+ceiling-20) // the lag counts the gap
		acceptQueued(c, "back", 4).Close()
		expectQueueAt(c, "back", ceiling+3, 0)
	})
}

func TestShareGroupPermissionsAndSettings(t *testing.T) {
	testbed.UnderACLs(t, func(c *testbed.Cluster) {
		c.CreateTopic("hidden", 1, nil)
		c.ExpectErrors(c.Client(), resetOfQueue("hidden", 0))
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice ALL GROUP q"))
		alice, names := aliceAt(c, 1), apitest.Names{Group: "q", Topic: "hidden"}
		for _, key := range []int16{wire.KeyDescribeShareGroupOffsets, wire.KeyDeleteShareGroupOffsets} {
			c.ExpectErrors(alice, names.Request(key), kafka.TopicAuthorizationFailed)
		}
		c.ExpectErrors(alice, resetOfQueue("hidden", 7), kafka.TopicAuthorizationFailed)
		expectQueueAt(c, "hidden", 0, 0)
		if got := testbed.Try(kadm.NewClient(alice).DescribeShareGroupOffsets(c.Ctx(), "q")).OrFail(t)["q"]; len(got.Offsets) > 0 {
			t.Errorf("alice sees %+v", got)
		}
		c.ExpectErrors(alice, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "q",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.heartbeat.interval.ms", Value: new("7000")}},
		}}})
		c.Sleep(time.Second)
		joined := c.ExpectErrors(c.Client(), &kmsg.ShareGroupHeartbeatRequest{GroupID: "q", MemberID: "m", SubscribedTopicNames: []string{"hidden"}})
		testbed.ExpectEqual(t, "heartbeat interval", joined.(*kmsg.ShareGroupHeartbeatResponse).HeartbeatIntervalMillis, 7000)
		c.ExpectErrors(alice, names.Request(wire.KeyShareGroupDescribe), kafka.TopicAuthorizationFailed)
	})
}
