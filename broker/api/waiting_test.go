package api

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
)

// withBudget runs a test on a node with the budget that it has under a limit of 512 MiB.
func withBudget(t *testing.T, body func(*testing.T, *testNode, *memory.Budget)) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, nil)
		n.handlers.options.Memory = memory.NewBudget(64 << 20)
		body(t, n, n.handlers.options.Memory)
	})
}

func widePoll(n *testNode) *kmsg.FetchRequest {
	request := fetchRequest("a", n.createTopic("a", 1), 0)
	request.Topics[0].Partitions = slices.Repeat(request.Topics[0].Partitions, 2000)
	request.MinBytes, request.MaxWaitMillis = 1, 10_000
	return request
}

func TestIdleWideConsumersKeepTheirWaitAndDelayNobody(t *testing.T) {
	withBudget(t, func(t *testing.T, n *testNode, _ *memory.Budget) {
		request := widePoll(n)
		for range 3 { // later rounds need the memory of earlier ones
			began, waits := time.Now(), make(chan time.Duration, 10)
			for range cap(waits) {
				reply, abandoned := n.send(request, 12), n.send(request, 12)
				go func() {
					decodeReply[*kmsg.FetchResponse](n, request, reply, 12)
					abandoned.Cancel()
					waits <- time.Since(began)
				}()
			}
			if delay := time.Since(began); delay > 0 {
				t.Errorf("the last consumer waited %s for memory", delay)
			}
			for range cap(waits) {
				if wait := <-waits; wait != 10*time.Second {
					t.Errorf("a poll ended after %s", wait)
				}
			}
		}
	})
}

func TestGroupMembersGetAnErrorThatTheyRetryIfThereIsNoMemory(t *testing.T) {
	withBudget(t, func(t *testing.T, n *testNode, budget *memory.Budget) {
		defer must(budget.Reserve(t.Context(), n.conn.Principal(), budget.Size()))()
		large, topics := make([]byte, 300<<10), slices.Repeat([]string{"topic"}, 3000)
		offsets := []kmsg.OffsetFetchRequestTopic{{Topic: "a", Partitions: make([]int32, 3000)}}
		for request, want := range map[kmsg.Request]kafka.Errno{
			&kmsg.JoinGroupRequest{Protocols: []kmsg.JoinGroupRequestProtocol{{Metadata: large}}}:       kafka.CoordinatorNotAvailable,
			&kmsg.SyncGroupRequest{GroupAssignment: make([]kmsg.SyncGroupRequestGroupAssignment, 1500)}: kafka.CoordinatorNotAvailable,
			&kmsg.ConsumerGroupHeartbeatRequest{SubscribedTopicNames: topics}:                           kafka.CoordinatorNotAvailable,
			&kmsg.ShareGroupHeartbeatRequest{Version: 1, SubscribedTopicNames: topics}:                  kafka.CoordinatorNotAvailable,
			&kmsg.OffsetFetchRequest{Version: 7, Topics: offsets}:                                       kafka.CoordinatorLoadInProgress,
		} {
			if got := apitest.Errors(ask[kmsg.Response](n, request, request.GetVersion())); !slices.Equal(got, []kafka.Errno{want}) {
				t.Errorf("%T: got %v", request, got)
			}
		}
	})
}

func TestLargeRequestsCannotPileUpBehindALongPoll(t *testing.T) {
	withBudget(t, func(t *testing.T, n *testNode, _ *memory.Budget) {
		request := &kmsg.CreateTopicsRequest{ValidateOnly: true}
		for i := range 1500 { // 24 MiB
			request.Topics = append(request.Topics, kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint("topic", i)})
		}
		for range 2 { // the second round needs the memory of the first
			var queued []wire.Reply // the server does not finish them before the poll
			for range 15 {
				if reply := n.send(request, 7); reply.Finish != nil {
					queued = append(queued, reply)
				}
				time.Sleep(time.Minute)
			}
			if len(queued) < 2 || len(queued) > 4 {
				t.Fatalf("%d requests stay in memory", len(queued))
			}
			queued[0].Finish().Release()
			for _, reply := range queued[1:] {
				reply.Cancel()
			}
		}
	})
}

// The server counts a response only once it is encoded, and a long poll may be ahead of it.
func TestDescriptionsOfGroupsAreEncodedBeforeTheyAreQueued(t *testing.T) {
	n, names := newTestNode(t, nil), []string{"a", "b"}
	for _, request := range []kmsg.Request{
		&kmsg.DescribeGroupsRequest{Groups: names}, &kmsg.ConsumerGroupDescribeRequest{Groups: names},
		&kmsg.OffsetFetchRequest{Group: "a"},
	} {
		if n.send(request, 1).Response == nil {
			t.Errorf("%T: the response is not counted", request)
		}
	}
}

func TestOnlyBrokersSkipTheWaitForMemory(t *testing.T) {
	withBudget(t, func(t *testing.T, n *testNode, budget *memory.Budget) {
		defer must(budget.Reserve(t.Context(), n.conn.Principal(), budget.Size()))()
		request := widePoll(n)
		request.Version = 12
		for id, want := range map[string]kafka.Errno{"broker-2": kafka.None, "broker-monitor": kafka.RequestTimedOut} {
			reply := n.handlers.Dispatch(n.conn.Context, &wire.Request{
				Key: wire.KeyFetch, Version: 12, ClientID: id, Body: request.AppendTo(nil), Conn: n.conn,
			})
			if got := kafka.Errno(decodeReply[*kmsg.FetchResponse](n, request, reply, 12).ErrorCode); got != want {
				t.Errorf("%s: got %s", id, got.Name())
			}
		}
	})
}
