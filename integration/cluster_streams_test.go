//go:build integration

package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/streamsinfo"
)

// streamsThread is a member of a streams group that aggregates the topic "in".
type streamsThread struct {
	c           *cluster
	client      *kgo.Client
	group, id   string
	coordinator int
	epoch       int32

	active, standby []kmsg.TaskIDs
	status          string
}

func (s *streamsThread) findCoordinator() {
	admin := kadm.NewClient(s.c.clientOf(s.c.running()[0]))
	defer admin.Close()
	found := admin.FindGroupCoordinators(s.c.context(), s.group)[s.group]
	must(s.c.t, found.Err)
	s.coordinator = int(found.NodeID)
	s.c.sleep(time.Second)
}

func (s *streamsThread) send(request kmsg.Request, want ...kafka.Errno) kmsg.Response {
	s.c.t.Helper()
	if s.coordinator == 0 {
		s.findCoordinator()
	}
	return s.c.answers(s.client.Broker(s.coordinator), request, want...)
}

func (s *streamsThread) beat(want ...kafka.Errno) {
	s.c.t.Helper()
	request := apitest.StreamsHeartbeat(s.group, s.id, s.epoch, s.active, s.standby)
	if s.epoch == 0 {
		request = apitest.StreamsJoin(s.group, s.id, apitest.Aggregation(s.group, "in")...)
	}
	response := s.send(request, want...).(*kmsg.StreamsGroupHeartbeatResponse)
	if s.epoch, s.status = response.MemberEpoch, fmt.Sprint(response.Status); response.ActiveTasks != nil {
		s.active, s.standby = response.ActiveTasks, response.StandbyTasks
	}
}

func (s *streamsThread) expectStatus(words string) {
	s.c.t.Helper()
	if s.beat(); !strings.Contains(s.status, words) {
		s.c.t.Fatalf("the status is %s, want %q", s.status, words)
	}
}

func (c *cluster) runThreads(rounds int, threads ...*streamsThread) {
	c.t.Helper()
	for range rounds {
		for _, s := range threads {
			s.beat()
		}
		c.sleep(5 * time.Second)
	}
}

func TestAStreamsGroupThroughFailOverAndRestore(t *testing.T) {
	inCluster(t, 1, 3, []string{"default.replication.factor=3", "offsets.topic.num.partitions=1"}, func(c *cluster) {
		t := c.t
		c.begin(1, 2, 3)
		client := c.client()
		c.answers(client, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: 32, ResourceName: "app",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "streams.num.standby.replicas", Value: new("1")}},
		}}})
		a, b := &streamsThread{c: c, client: client, group: "app", id: "a"}, &streamsThread{c: c, client: client, group: "app", id: "b"}
		describe := func() view.Group { return shown[view.Group](c, c.running()[0], view.PathGroups+"/app") }
		c.runThreads(26, a, b)
		c.expectHealth(1, "streams_not_ready")
		expectEqual(t, "status", describe().Streams.Status, []string{"Source topics are missing: in."})

		c.createTopic("in", 2, tiered(nil))
		c.batches("in", 0, 0, 5)
		c.runThreads(14, a, b)
		c.expectHealth(1, "single_replicas") // of the source topic
		a.send(&kmsg.OffsetCommitRequest{Group: "app", MemberID: "a", Generation: a.epoch, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: "in", TopicID: try(c.admin().ListTopics(c.context(), "in")).orFail(t)["in"].ID,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}},
		}}})
		before := describe()
		expectEqual(t, "summary", fmt.Sprint(before.Summary.Type, " ", before.Summary.State, " ", before.Summary.Lag, len(before.Partitions)), "streams Stable 5 4")
		expectEqual(t, "thread", before.Streams.Threads[0], view.StreamsThread{
			Member: "a", Process: "process-a", Active: []string{"0_0", "1_0"}, Standby: []string{"1_1"},
		})

		lost := a.coordinator
		c.crash(loseAllUnsynced, lost)
		c.sleep(15 * time.Second)
		expectEqual(t, "after the fail-over", describe().Streams, before.Streams)
		a.findCoordinator()
		c.runThreads(12, a) // b's session ends
		expectEqual(t, "tasks", streamsinfo.TaskNames(a.active), []string{"0_0", "0_1", "1_0", "1_1"})

		c.begin(lost)
		c.sleep(3 * time.Minute)
		c.crash(loseAllUnsynced, 1, 2, 3)
		c.wipe(1, 2, 3)
		c.restore(1, firn.RestoreOptions{})
		c.begin(1, 2, 3)
		a.client = c.client()
		a.findCoordinator()
		a.beat(kafka.GroupIDNotFound)
		c.runThreads(4, a)
		expectEqual(t, "tasks after the restore", len(streamsinfo.TaskNames(a.active)), 4)
		expectEqual(t, "topics with offsets", describe().Summary.Topics, 1)
	})
}

func TestInternalTopicsNeedTheMembersPermissionsAndQuota(t *testing.T) {
	underACLs(t, func(c *cluster) {
		c.createTopic("in", 3, nil)
		s := &streamsThread{c: c, client: c.aliceAt(1, kgo.ClientID("app")), group: "app", id: "a"}
		for s.findCoordinator(); s.coordinator == c.controller(); s.findCoordinator() { // so that the creation is forwarded
			if s.group += "x"; len(s.group) > 50 {
				c.t.Fatal("the controller coordinates all groups")
			}
		}
		s.beat(kafka.GroupAuthorizationFailed)
		c.changeACLs(apitest.CreateACLs("ALLOW alice READ GROUP app*", "ALLOW alice READ TOPIC in"))
		s.beat(kafka.TopicAuthorizationFailed)
		c.changeACLs(apitest.CreateACLs("ALLOW alice READ TOPIC app*"))
		s.expectStatus("lacks the CREATE permission")
		c.setQuota("client-id", "app", "controller_mutation_rate", 0.1)
		c.changeACLs(apitest.CreateACLs("ALLOW alice CREATE TOPIC app*"))
		s.expectStatus("controller_mutation_rate")
		c.runThreads(10, s)
		expectEqual(c.t, "tasks", len(streamsinfo.TaskNames(s.active)), 6)
		for _, setting := range try(c.admin().DescribeTopicConfigs(c.context(), s.group+"-changelog")).orFail(c.t)[0].Configs {
			if setting.Key == "cleanup.policy" {
				expectEqual(c.t, setting.Key, setting.MaybeValue(), "compact")
			}
		}
		s.send(streamsinfo.NewRequest(s.group))
		c.changeACLs(apitest.CreateACLs("DENY alice DESCRIBE TOPIC " + s.group + "-changelog"))
		if denied := s.send(streamsinfo.NewRequest(s.group), kafka.TopicAuthorizationFailed).AppendTo(nil); strings.Contains(string(denied), "changelog") {
			c.t.Errorf("the response names the topic: %q", denied)
		}
	})
}
