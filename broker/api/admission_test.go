package api

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
	"github.com/firnlog/firn/internal/settings"
)

func TestALargeRequestHoldsItsReservationUntilItsResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, budget := newTestNode(t, nil), memory.NewBudget(64<<20)
		n.handlers.options.Memory = budget
		budget.Waiting.Set(new(memory.Account), "another", budget.Size()) // no room for a long poll
		request := fetchRequest("a", n.createTopic("a", 1), 0)
		request.Topics[0].Partitions = slices.Repeat(request.Topics[0].Partitions, 5000)
		request.MinBytes, request.MaxWaitMillis = 1, 3_600_000
		began, reply := time.Now(), n.send(request, 12)
		held := budget.Reserved()
		decodeReply[*kmsg.FetchResponse](n, request, reply, 12)
		n.send(request, 12).Cancel()
		if held == 0 || budget.Reserved() != 0 || time.Since(began) != reservedWait {
			t.Errorf("%d bytes were held for %s, and %d remain", held, time.Since(began), budget.Reserved())
		}

		defer must(budget.Reserve(t.Context(), n.conn.Principal(), budget.Size()))()
		n.produce("a", 0, strings.Repeat("v", 500<<10))
		if code := kafka.Errno(ask[*kmsg.FetchResponse](n, request, 12).ErrorCode); code != kafka.RequestTimedOut {
			t.Errorf("without memory: %s", code.Name())
		}
	})
}

func TestAResponseHasRoomForOnlySomeLargeGroups(t *testing.T) {
	large := &kmsg.SyncGroupResponse{MemberAssignment: make([]byte, 6<<20)}
	asked, rejected := 0, 0
	names, _ := new(Handlers).describeEach(caller{}, strings.Split("aaaabcd", ""),
		func(string) *promise { asked++; return kept(large) },
		func(error) kmsg.Response { rejected++; return new(kmsg.SyncGroupResponse) })
	if got := strings.Join(names, ""); got != "aabcd" || asked != 3 || rejected != 2 {
		t.Errorf("the response has %s, with %d described and %d rejected", got, asked, rejected)
	}
}

func TestFetchSessionsAreBoundedInBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := newSessionCache(100)
		cache.memory = memory.NewLedger(100 << 10)
		begin := func(id, epoch int32, partitions int) (*fetchSession, error) {
			req := fetchRequest("a", kafka.TopicID{}, make([]int64, partitions)...)
			req.Version, req.SessionID, req.SessionEpoch = 12, id, epoch
			session, _, err := cache.begin("", req, nil)
			return session, err
		}
		if must(begin(0, 0, 200)) == nil || must(begin(0, 0, 200)) != nil {
			t.Fatal("there should be room for one session")
		}
		time.Sleep(2 * sessionIdle)
		_, err := begin(must(begin(0, 0, 200)).id, 1, 1000)
		if err != kafka.FetchSessionIDNotFound || cache.memory.Used() != 0 {
			t.Errorf("a session that outgrows the limit got %v, and %d bytes remain", err, cache.memory.Used())
		}
	})
}

func TestShareSessionsAreBoundedInBytes(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		q.ledger = memory.NewLedger(2 << 10)
		q.startShares(q.shareCluster)
		a, b := q.member("a"), q.member("b")
		a.fetch("")
		b.fetch("SHARE_SESSION_LIMIT_REACHED")
		a.fetch("")
		a.disconnect()
		synctest.Wait()
		b.fetch("")
	})
}

func TestDeadLettersAreShortAndCountAgainstTheMembersQuota(t *testing.T) {
	withQuotas(t, func(t *testing.T, n *testNode) {
		q := newQueue(n, n.createTopic("a", 1))
		q.rules.DeadLetterTopic = "dlq.a"
		q.createTopic("dlq.a", 1, settings.DeadLetters, "true", "max.message.bytes", "2000")
		q.fill(100)
		q.setQuota("user=alice", "producer_byte_rate", 1000)
		a := q.member("a")
		a.GroupID = new(strings.Repeat("g", 32_000))
		a.fetch("0-99x1")
		a.fetch("", acked(0, 99, window.Reject))
		if early := len(q.deadLetters()); early == 0 || early > 25 {
			t.Errorf("%d letters were written in two seconds", early)
		}
		time.Sleep(2 * time.Minute)
		if letters := q.deadLetters(); len(letters) != 100 || len(letters[0]) > 600 {
			t.Errorf("got %d letters: %.1000q", len(letters), letters)
		}
	})
}

// The server counts only encoded responses.
func TestDescriptionsAreEncodedBeforeTheyAreQueued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, committed, resumed := newTestNode(t, nil), coordinator.NewPromise[kmsg.Response](), 0
		n.conn.Suspend = func() func() { return func() { resumed++ } }
		time.AfterFunc(time.Second, func() { committed.Resolve(new(kmsg.DescribeGroupsResponse)) })
		reply := awaitDescribed(&wire.Request{Conn: n.conn}, []*promise{committed},
			func(bodies []kmsg.Response) kmsg.Response { return bodies[0] })
		if reply.Response == nil || resumed != 1 {
			t.Errorf("a description that awaits a commit: %+v after %d suspensions", reply, resumed)
		}
		if reply = n.send(new(kmsg.DescribeShareGroupOffsetsRequest), 1); reply.Response == nil || resumed != 2 {
			t.Errorf("share group offsets: %+v after %d suspensions", reply, resumed)
		}
		if awaitDescribed(&wire.Request{Conn: n.conn}, []*promise{coordinator.NewPromise[kmsg.Response]()}, nil).Wait == nil {
			t.Error("a description whose commit stalls was not queued")
		}
	})
}
