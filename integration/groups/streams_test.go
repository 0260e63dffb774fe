//go:build integration

package groups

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
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/tagged"
)

// streamsThread is a member of a streams group that aggregates the topic "in".
type streamsThread struct {
	c           *testbed.Cluster
	client      *kgo.Client
	group, id   string
	coordinator int
	epoch       int32

	active, standby []kmsg.TaskIDs
	status          string
}

func (s *streamsThread) findCoordinator() {
	admin := kadm.NewClient(s.c.ClientOf(s.c.Running()[0]))
	defer admin.Close()
	found := admin.FindGroupCoordinators(s.c.Ctx(), s.group)[s.group]
	s.c.Must(found.Err)
	s.coordinator = int(found.NodeID)
	s.c.Sleep(time.Second)
}

func (s *streamsThread) send(request kmsg.Request, want ...kafka.Errno) kmsg.Response {
	s.c.Helper()
	if s.coordinator == 0 {
		s.findCoordinator()
	}
	return s.c.ExpectErrors(s.client.Broker(s.coordinator), request, want...)
}

func (s *streamsThread) beat(want ...kafka.Errno) {
	s.c.Helper()
	request := apitest.StreamsHeartbeat(s.group, s.id, s.epoch, s.active, s.standby)
	if s.epoch == 0 {
		request = apitest.StreamsJoin(s.group, s.id, apitest.Aggregation(s.group, "in")...)
	}
	response := s.send(request, want...).(*kmsg.StreamsGroupHeartbeatResponse)
	s.epoch, s.status = response.MemberEpoch, fmt.Sprint(response.Status)
	if response.ActiveTasks != nil {
		s.active, s.standby = response.ActiveTasks, response.StandbyTasks
	}
}

func (s *streamsThread) expectStatus(words string) {
	s.c.Helper()
	s.beat()
	if !strings.Contains(s.status, words) {
		s.c.Fatalf("the status is %s, want %q", s.status, words)
	}
}

func runThreads(c *testbed.Cluster, rounds int, threads ...*streamsThread) {
	c.Helper()
	for range rounds {
		for _, s := range threads {
			s.beat()
		}
		c.Sleep(5 * time.Second)
	}
}

// Streams groups and restore: offsets come back; members must rejoin.
func TestStreamsGroupSurvivesFailoverAndRestore(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"default.replication.factor=3", "offsets.topic.num.partitions=1"}, func(c *testbed.Cluster) {
		t := c.T
		c.Begin(1, 2, 3)
		client := c.Client()
		c.ExpectErrors(client, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: 32, ResourceName: "app",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "streams.num.standby.replicas", Value: new("1")}},
		}}})
		a, b := &streamsThread{c: c, client: client, group: "app", id: "a"}, &streamsThread{c: c, client: client, group: "app", id: "b"}
		describe := func() view.Group { return testbed.GetJSON[view.Group](c, c.Running()[0], view.PathGroups+"/app") }
		runThreads(c, 26, a, b)
		c.ExpectHealth(1, "streams_not_ready")
		testbed.ExpectEqual(t, "status", describe().Streams.Status, []string{"Source topics are missing: in."})

		c.CreateTopic("in", 2, testbed.Tiered(nil))
		c.ProduceBatches("in", 0, 0, 5)
		runThreads(c, 14, a, b)
		c.ExpectHealth(1, "single_replicas") // of the source topic
		a.send(&kmsg.OffsetCommitRequest{Group: "app", MemberID: "a", Generation: a.epoch, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: "in", TopicID: testbed.Try(c.Admin().ListTopics(c.Ctx(), "in")).OrFail(t)["in"].ID,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}},
		}}})
		before := describe()
		testbed.ExpectEqual(t, "summary", fmt.Sprint(before.Summary.Type, " ", before.Summary.State, " ", before.Summary.Lag, len(before.Partitions)), "streams Stable 5 4")
		testbed.ExpectEqual(t, "thread", before.Streams.Threads[0], view.StreamsThread{
			Member: "a", Process: "process-a", Active: []string{"0_0", "1_0"}, Standby: []string{"1_1"},
		})

		lost := a.coordinator
		c.Crash(machine.LoseAllUnsynced, lost)
		c.Sleep(15 * time.Second)
		testbed.ExpectEqual(t, "after the failover", describe().Streams, before.Streams)
		a.findCoordinator()
		runThreads(c, 12, a) // b's session ends
		testbed.ExpectEqual(t, "tasks", tagged.TaskNames(a.active), []string{"0_0", "0_1", "1_0", "1_1"})

		c.Begin(lost)
		c.Sleep(3 * time.Minute)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Wipe(1, 2, 3)
		c.Restore(1, firn.RestoreOptions{})
		c.Begin(1, 2, 3)
		a.client = c.Client()
		a.findCoordinator()
		a.beat(kafka.GroupIDNotFound)
		runThreads(c, 4, a)
		testbed.ExpectEqual(t, "tasks after the restore", len(tagged.TaskNames(a.active)), 4)
		testbed.ExpectEqual(t, "topics with offsets", describe().Summary.Topics, 1)
	})
}

func TestStreamsGroupInternalTopicsNeedMembersPermissionsAndQuota(t *testing.T) {
	testbed.UnderACLs(t, func(c *testbed.Cluster) {
		c.CreateTopic("in", 3, nil)
		s := &streamsThread{c: c, client: c.AliceAt(1, kgo.ClientID("app")), group: "app", id: "a"}
		for s.findCoordinator(); s.coordinator == c.Controller(); s.findCoordinator() { // so that the creation is forwarded
			if s.group += "x"; len(s.group) > 50 {
				c.Fatal("the controller coordinates all groups")
			}
		}
		s.beat(kafka.GroupAuthorizationFailed)
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice READ GROUP app*", "ALLOW alice READ TOPIC in"))
		s.beat(kafka.TopicAuthorizationFailed)
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice READ TOPIC app*"))
		s.expectStatus("lacks the CREATE permission")
		c.SetQuota("client-id", "app", "controller_mutation_rate", 0.1)
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice CREATE TOPIC app*"))
		s.expectStatus("controller_mutation_rate")
		runThreads(c, 10, s)
		testbed.ExpectEqual(c.T, "tasks", len(tagged.TaskNames(s.active)), 6)
		for _, setting := range testbed.Try(c.Admin().DescribeTopicConfigs(c.Ctx(), s.group+"-changelog")).OrFail(c.T)[0].Configs {
			if setting.Key == "cleanup.policy" {
				testbed.ExpectEqual(c.T, setting.Key, setting.MaybeValue(), "compact")
			}
		}
		s.send(tagged.NewStreamsRequest(s.group))
		c.ChangeACLs(apitest.CreateACLs("DENY alice DESCRIBE TOPIC " + s.group + "-changelog"))
		if denied := s.send(tagged.NewStreamsRequest(s.group), kafka.TopicAuthorizationFailed).AppendTo(nil); strings.Contains(string(denied), "changelog") {
			c.Errorf("the response names the topic: %q", denied)
		}
	})
}
