//go:build integration

package guards

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

func TestLargeTopologiesWork(t *testing.T) {
	c := connect(t, startNode(t), admin)
	c.createTopic(t, "t", 10)
	c.startCoordinators(t)
	joined := c.must(t, streamsJoin("tasks", 1000, "t")).(*kmsg.StreamsGroupHeartbeatResponse)
	report := apitest.StreamsHeartbeat("tasks", "m", joined.MemberEpoch, joined.ActiveTasks, nil)
	for _, ids := range joined.ActiveTasks {
		for _, partition := range ids.Partitions {
			report.TaskOffsets = append(report.TaskOffsets, kmsg.TaskOffset{SubtopologyID: ids.SubtopologyID, Partition: partition})
		}
	}
	report.TaskEndOffsets = report.TaskOffsets
	c.must(t, report)
	described := c.must(t, &kmsg.StreamsGroupDescribeRequest{Groups: []string{"tasks"}}).(*kmsg.StreamsGroupDescribeResponse).Groups[0]
	if tasks := len(described.Members[0].TaskOffsets); tasks != 10_000 || described.State != "Stable" {
		t.Errorf("the group is %s with %d tasks", described.State, tasks)
	}
	c.must(t, streamsJoin("letters", 2000, strings.Split("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ", "")...))
}

func TestDescriptionsOmitHiddenSubscriptions(t *testing.T) {
	node := startNode(t)
	c := connect(t, node, admin)
	c.startCoordinators(t)
	c.must(t, apitest.CreateACLs("ALLOW alice DESCRIBE GROUP *", "ALLOW alice DESCRIBE TOPIC visible"))
	c.must(t, shareJoin("share", "visible", "hidden"))
	c.must(t, consumerJoin("consumer", "visible", "hidden"))
	for group, key := range map[string]int16{"share": wire.KeyShareGroupDescribe, "consumer": wire.KeyConsumerGroupDescribe} {
		for _, user := range []string{alice, admin} {
			text := string(connect(t, node, user).must(t, apitest.Names{Group: group}.Request(key)).AppendTo(nil))
			if !strings.Contains(text, "visible") || strings.Contains(text, "hidden") != (user == admin) {
				t.Errorf("%s got %q", user, text)
			}
		}
	}
}

func TestOneUserCannotFillTheMemoryForGroups(t *testing.T) {
	node := startNode(t)
	c, greedy := connect(t, node, admin), connect(t, node, alice)
	c.startCoordinators(t)
	c.must(t, apitest.CreateACLs("ALLOW alice READ GROUP *", "ALLOW alice DESCRIBE TOPIC *"))
	member := greedy.must(t, consumerJoin("early", "t")).(*kmsg.ConsumerGroupHeartbeatResponse)
	rejected := func(request kmsg.Request) bool {
		return slices.Contains(apitest.Errors(greedy.send(t, latest(request)).response), kafka.CoordinatorNotAvailable)
	}
	var groups []string
	for !rejected(classicJoin(fmt.Sprint(len(groups)), 256<<10)) {
		if groups = append(groups, fmt.Sprint(len(groups))); len(groups) > 256 {
			t.Fatal("the groups of one user hold more than 64 MiB")
		}
	}
	large := subscription(1500)
	for _, join := range []kmsg.Request{consumerJoin("c", large...), shareJoin("s", large...), streamsJoin("k", 1, large...)} {
		if !rejected(join) {
			t.Errorf("%T was accepted beyond the limit", join)
		}
		c.must(t, join)
	}
	greedy.must(t, &kmsg.ConsumerGroupHeartbeatRequest{
		Group: "early", MemberID: "m", MemberEpoch: member.MemberEpoch, RebalanceTimeoutMillis: -1, SubscribedTopicNames: large,
	})
	for _, group := range groups[:10] {
		greedy.must(t, &kmsg.LeaveGroupRequest{Group: group, Members: []kmsg.LeaveGroupRequestMember{{InstanceID: new("m")}}})
	}
	greedy.must(t, classicJoin("again", 256<<10))
}

// More requests wait for the budget than the server has room for responses.
func TestRequestsThatWaitForMemoryAreAllServed(t *testing.T) {
	node := startNode(t, "queued.max.request.bytes=4194304")
	names := make([]string, 1500)
	for i := range names {
		names[i] = fmt.Sprint(i)
	}
	var clients sync.WaitGroup
	for range 12 {
		c := connect(t, node, admin)
		clients.Go(func() {
			if c.send(t, &kmsg.DescribeGroupsRequest{Groups: names}).response == nil {
				t.Error("the connection was closed")
			}
		})
	}
	clients.Wait()
}

func TestTheHTTPDescriptionOfAClassicGroupOmitsHiddenTopics(t *testing.T) {
	node := startNode(t)
	c := connect(t, node, admin)
	c.startCoordinators(t)
	c.must(t, apitest.CreateACLs("ALLOW alice DESCRIBE GROUP *", "ALLOW alice DESCRIBE TOPIC visible"))
	var assignment kmsg.ConsumerMemberAssignment
	for _, topic := range []string{"visible", "secret"} {
		c.createTopic(t, topic, 1)
		assignment.Topics = append(assignment.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: topic, Partitions: []int32{0}})
	}
	join := classicJoin("g", 10)
	join.ProtocolType, join.RebalanceTimeoutMillis = "consumer", 600_000
	member := c.must(t, join).(*kmsg.JoinGroupResponse)
	c.must(t, &kmsg.SyncGroupRequest{
		Version: 3, Group: "g", Generation: member.Generation, MemberID: member.MemberID, InstanceID: join.InstanceID,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: member.MemberID, MemberAssignment: assignment.AppendTo(nil)}},
	})
	for user, partitions := range map[string]string{alice: `"partitions":1`, admin: `"partitions":2`} {
		text := endpoint(node.HTTPAddr()).call(t, user, "GET /api/v1/groups/g", "").start
		if !strings.Contains(text, "visible") || !strings.Contains(text, partitions) || strings.Contains(text, "secret") != (user == admin) {
			t.Errorf("%s got %s", user, text)
		}
	}
}
