//go:build integration

package groups

import (
	"cmp"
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

// Share groups and leader or coordinator change: no record is skipped, and no confirmed one comes again.
func TestShareGroupSurvivesFailovers(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.ConfigureWorkers()
		coordinator := c.CoordinatorOf("workers")
		leader := c.Others(coordinator)[0]
		c.CreateOn(append(c.Others(coordinator), coordinator), "t", map[string]string{"min.insync.replicas": "2"})
		c.Produce(c.Client(), testbed.Numbered("t", 0, 0, 2000, 20)...)
		w := c.StartWorkers(3, testbed.AcceptRecord)
		defer w.Stop()
		for i, ids := range [][]int{{leader}, {coordinator}, {1, 2, 3}} {
			w.Await(w.Confirmed, 200+500*i)
			c.Crash(machine.LoseNothing, ids...)
			c.Sleep(10 * time.Second)
			c.Begin(ids...)
		}
		w.Await(w.Seen, 2000)
		w.Stop()
		if len(w.Active) != 3 {
			t.Errorf("%d of 3 consumers got records", len(w.Active))
		}
	})
}

// Share groups and tiered storage: records that are only in the bucket are delivered, redelivered and copied to dead
// letters.
func TestShareGroupReadsBucketAndWritesDeadLetters(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.ConfigureWorkers("errors.deadletterqueue.topic.name", "dlq.t", "errors.deadletterqueue.copy.record.enable", "true")
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"internal.segment.bytes": "3000"}))
		c.CreateOn([]int{2, 3}, "dlq.t", map[string]string{"errors.deadletterqueue.group.enable": "true"})
		sent, producer := testbed.Numbered("t", 0, 0, 200, 100), c.Client()
		for some := range slices.Chunk(sent, 7) {
			c.Produce(producer, some...)
		}
		c.WaitUntil("most records are only in the bucket", func() bool { return c.OffsetAt("t", 0, testbed.EarliestLocal) > 150 })
		w := c.StartWorkers(2, func(r *kgo.Record) kgo.AckStatus {
			return cmp.Or(map[int64]kgo.AckStatus{3: kgo.AckReject, 100: kgo.AckRelease}[r.Offset], kgo.AckAccept)
		})
		defer w.Stop()
		w.Await(w.Confirmed, 199)
		for i, letter := range c.ReadTo("dlq.t", 0, 0, 2) {
			offset, count := []int{3, 100}[i], []string{"1", "5"}[i]
			if !testbed.SameBytes(letter.Value, sent[offset].Value) || string(letter.Headers[4].Value) != count {
				t.Errorf("letter %d has %q and %q", i, letter.Value, letter.Headers)
			}
		}
	})
}

func TestShareGroupGetsNewRecordsAtOldOffsets(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.DisableBackup() // so that the election reuses offsets
		c.ConfigureWorkers()
		c.CoordinatorOf("workers")
		c.CreateOn([]int{1, 2}, "t", map[string]string{"min.insync.replicas": "1", "unclean.leader.election.enable": "true"})
		c.Produce(c.Client(), testbed.Numbered("t", 0, 0, 10, 20)...)
		c.Stop(2)
		c.Produce(c.Client(), testbed.Numbered("t", 0, 10, 10, 20)...)
		w := c.StartWorkers(1, testbed.AcceptRecord)
		defer w.Stop()
		w.Await(w.Confirmed, 20)
		w.Stop()
		c.Crash(machine.LoseNothing, 1)
		c.Begin(2)
		c.WaitUntil("broker 2 leads", func() bool { return c.LeaderOf("t", 0) == 2 })
		c.Produce(c.Client(), testbed.Numbered("t", 0, 20, 15, 20)...)
		next := c.StartWorkers(1, testbed.AcceptRecord)
		defer next.Stop()
		next.Await(next.Confirmed, 15)
		next.Stop()
		if len(next.Seen) != 15 {
			t.Errorf("%d records are delivered after the unclean election, want 15", len(next.Seen))
		}
	})
}

//suite:compat
func TestShareGroupIsMonitored(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		for i, topic := range []string{"other", "t"} { // at least one leader is not the coordinator
			c.CreateOn([]int{i + 1}, topic, nil)
			c.ProduceBatches(topic, 0, 0, 20)
			c.ExpectErrors(c.Client(), testbed.ResetOfQueue(topic, 2))
			c.ExpectQueueAt(topic, 2, 18)
		}
		c.ExpectErrors(c.Client(), testbed.ResetOfQueue("t", -5), kafka.InvalidRequest)
		c.ExpectErrors(c.Client(), testbed.ResetOfQueue("missing", 0), kafka.UnknownTopicOrPartition)
		v, path := c.NewVisitor(3), "/groups/q"
		v.Call("DELETE "+path+"/offsets?topic=other", nil, http.StatusOK)

		member := c.AcceptQueued("t", 18, 5, 9)
		c.ExpectQueueAt("t", 5, 2)
		c.ExpectErrors(c.Client(), testbed.ResetOfQueue("t", 0), kafka.NonEmptyGroup)
		shown := testbed.Sees[view.Group](v, path)
		testbed.ExpectEqual(t, "records in progress", *shown.Share,
			view.ShareGroup{Partitions: []view.SharePartition{{Members: 1, Held: 2, Deliveries: 1}}, Held: []int{2}})
		testbed.ExpectEqual(t, "lag", shown.Summary.Lag, 2)
		testbed.ExpectEqual(t, "lag in the list", testbed.Sees[view.Groups](v, "/groups").Groups[0].Lag, 2)
		_, metrics := c.Get(int(shown.Coordinator), "/metrics")
		testbed.ExpectWords(t, metrics, `kafka_sharegroup_lag{partition="0",sharegroup="q",topic="t"} 2`+"\n",
			`kafka_sharegroup_members{sharegroup="q"} 1`)
		if strings.Contains(metrics, `consumergroup="q"`) {
			t.Error("the share group has metrics of a consumer group")
		}
		c.Sleep(13 * time.Minute)
		testbed.ExpectWords(t, c.Findings(1), "groups_stuck")

		member.Close()
		plan := testbed.Sees[view.ResetPlan](v, path+"/reset?to=start")
		v.Call("POST "+path+"/reset", view.Reset{Partitions: plan.Partitions}, http.StatusOK)
		c.ExpectQueueAt("t", 0, 20)
	})
}

// Share groups and restore, undo of a topic: the state comes back, and is cut at the restored end.
func TestShareGroupStateSurvivesRestoreAndUndo(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "deleted", testbed.Tiered(map[string]string{"firn.remote.delete": "false"}))
		c.CreateOn([]int{1, 2, 3}, "local", map[string]string{"remote.storage.enable": "false"})
		for _, topic := range []string{"deleted", "local"} {
			c.ProduceBatches(topic, 0, 0, 20)
			c.ExpectErrors(c.Client(), testbed.ResetOfQueue(topic, 0))
			c.AcceptQueued(topic, 20, 15).Close()
		}
		c.DeleteTopic("deleted")
		c.Sleep(time.Minute)
		if got := c.QueueOffsets(); len(got) != 1 {
			t.Errorf("after the deletion the group has %+v", got)
		}
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3, 4)
		c.Wipe(1, 2, 3, 4)
		if report := c.Restore(4, firn.RestoreOptions{}); len(report.Clamps) != 1 || len(report.NotCommitted) > 0 {
			t.Errorf("moved back %+v, not committed %v", report.Clamps, report.NotCommitted)
		}
		c.Begin(1, 2, 3, 4)
		c.ProduceBatches("local", 0, 0, 30)
		c.AcceptQueued("local", 30).Close()
		c.UndoTopic("deleted", `{"as":"back"}`)
		ceiling := c.CeilingOf("back")
		c.ExpectQueueAt("back", 15, 1)
		c.ProduceBatches("back", 0, 20, 3)
		c.ExpectQueueAt("back", 15, 4+ceiling-20) // the lag counts the gap
		c.AcceptQueued("back", 4).Close()
		c.ExpectQueueAt("back", ceiling+3, 0)
	})
}

func TestShareGroupPermissionsAndSettings(t *testing.T) {
	testbed.UnderACLs(t, func(c *testbed.Cluster) {
		c.CreateTopic("hidden", 1, nil)
		c.ExpectErrors(c.Client(), testbed.ResetOfQueue("hidden", 0))
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice ALL GROUP q"))
		alice, names := c.AliceAt(1), apitest.Names{Group: "q", Topic: "hidden"}
		for _, key := range []int16{wire.KeyDescribeShareGroupOffsets, wire.KeyDeleteShareGroupOffsets} {
			c.ExpectErrors(alice, names.Request(key), kafka.TopicAuthorizationFailed)
		}
		c.ExpectErrors(alice, testbed.ResetOfQueue("hidden", 7), kafka.TopicAuthorizationFailed)
		c.ExpectQueueAt("hidden", 0, 0)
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

// ACLs and dead letters: they need no permission on their topic, only its errors.deadletterqueue.group.enable.
// AlterConfigs on the group chooses that topic.
func TestShareGroupDeadLettersNeedEnabledTopicButNoPermission(t *testing.T) {
	testbed.UnderACLs(t, func(c *testbed.Cluster) {
		c.CreateTopic("t", 1, nil)
		c.CreateTopic("dlq.t", 1, nil)
		c.ConfigureWorkers("errors.deadletterqueue.topic.name", "dlq.t")
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice READ TOPIC t", "ALLOW alice READ GROUP workers"))
		alice := c.AliceAt(1, kgo.ShareGroup("workers"), kgo.ConsumeTopics("t"))
		defer alice.Close()
		for letters := range int64(2) {
			c.ProduceBatches("t", 0, int(letters), 1)
			alice.PollFetches(c.Ctx()).Records()[0].Ack(kgo.AckReject)
			testbed.Must(t, alice.FlushAcks(c.Ctx()))
			c.Sleep(3 * time.Second)
			testbed.ExpectEqual(t, "dead letters", c.EndOf("dlq.t", 0), letters)
			c.Configure(1, "dlq.t", "errors.deadletterqueue.group.enable=true")
			c.Sleep(time.Second)
		}
		if _, err := kadm.NewClient(alice).ListEndOffsets(c.Ctx(), "dlq.t"); err == nil {
			t.Error("alice can describe the dead-letter topic")
		}
	})
}
