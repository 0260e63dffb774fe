package api

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
)

func TestShareAcknowledgementTypes(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		q.fill(5)
		a, b := q.member("a"), q.member("b")
		a.fetch("0-4x1")
		b.fetch("")
		a.ack(0, acked(0, 3, window.Accept, window.Gap, window.Release, window.Reject))
		q.wantStart(2)
		b.fetch("2-2x2")
		if got := fmt.Sprint(q.handlers.options.Shares.Holdings("g")); got != "[{a-0 2 2 map[a:1 b:1]}]" {
			t.Errorf("holdings: %s", got)
		}
		b.MaxWaitMillis = 60_000
		if took := b.fetch("4-4x2", acked(2, 2, window.Accept)); took != 30*time.Second || b.last.AcquisitionLockTimeoutMillis != 30_000 {
			t.Errorf("the lock expired after %v", took)
		}
		a.ack(kafka.InvalidRecordState, acked(4, 4, window.Accept))
		b.ShareSessionEpoch = -1
		b.fetch("", acked(4, 4, window.Accept))
		q.wantStart(5)
		a.disconnect()
		for event, want := range map[string]float64{"acquired": 7, "accepted": 3, "released": 1, "rejected": 1, "timed_out": 1, "dead": 1} {
			q.wantMetric("firn_share_records_total", event, want)
		}
		q.wantMetric("firn_share_sessions", "", 0)
		q.wantMetric("firn_share_partitions", "", 0)
	})
}

func TestShareFetchBounds(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		q.fill(slices.Repeat([]int{10}, 12)...)
		a := q.member("a")
		a.MaxRecords = 15
		a.fetch("0-19x1")
		a.ShareAcquireMode = 1
		a.fetch("20-34x1")
		a.ShareAcquireMode, a.MaxRecords, a.BatchSize = 0, 40, 12
		a.fetch("35-49x1 50-69x1 70-79x1")
		a.MaxBytes = 0
		a.fetch("")
		a.MaxBytes = 1
		a.fetch("80-89x1")
		a.MaxBytes, a.MinBytes, a.MaxWaitMillis, a.BatchSize = 1<<20, 2000, 700, 500
		if took := a.fetch("90-119x1"); took != 700*time.Millisecond {
			t.Errorf("below MinBytes the fetch took %v", took)
		}
		waiting := a.start()
		q.fill(12_000)
		if took := a.await(waiting, "120-10119x1"); took > 0 {
			t.Errorf("above MinBytes the fetch took %v", took)
		}
		a.ShareAcquireMode = 2
		a.fetch("INVALID_REQUEST")
	})
}

func TestShareInvalidAcknowledgementsChangeNothing(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		q.fill(10, 10, 10)
		a, b := q.member("a"), q.member("b")
		a.MaxRecords, b.MaxRecords = 10, 10
		a.fetch("0-9x1")
		b.fetch("10-19x1")
		a.ack(0, acked(0, 0, 1), acked(5, 5, 1))
		valid := acked(1, 2, 1)
		a.ack(kafka.InvalidRecordState, valid, acked(9, 10, 1))
		a.ack(kafka.InvalidRecordState, valid, acked(5, 5, 1))
		for _, invalid := range []shareAck{
			acked(20, 20, 1), acked(6, math.MaxInt64, 1), acked(2, 3, 1), acked(4, 3, 1), acked(3, 3, 5), acked(3, 3, -1),
			acked(3, 3), acked(6, 8, 1, 1), acked(3, 3, window.Renew),
		} {
			a.ack(kafka.InvalidRequest, valid, invalid)
		}
		a.fetch("ack:INVALID_RECORD_STATE 20-29x1", valid, acked(10, 10, 1))
		b.ack(0, acked(0, 0, window.Release)) // below the start offset
		q.wantStart(1)
		a.ack(0, acked(0, 4, 1))
		q.wantStart(6)
	})
}

func TestShareSessions(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		q.fill(3)
		a := q.member("a")
		a.ack(kafka.InvalidShareSessionEpoch)
		a.fetch("INVALID_REQUEST", acked(0, 0, 1))
		for _, a.ShareSessionEpoch = range []int32{1, -1} {
			a.fetch("SHARE_SESSION_NOT_FOUND")
		}
		a.ShareSessionEpoch = 0
		a.fetch("0-2x1")
		a.ShareSessionEpoch = 7
		a.ack(kafka.InvalidShareSessionEpoch, acked(0, 2, 1))

		stranger := q.member("a")
		stranger.n.conn.SetPrincipal("User:bob")
		stranger.ShareSessionEpoch = -1
		stranger.fetch("SHARE_SESSION_NOT_FOUND")

		again, b := q.member("a"), q.member("b")
		again.fetch("")
		a.disconnect() // the old connection
		synctest.Wait()
		b.fetch("")
		again.ShareSessionEpoch = -1
		again.ack(0, acked(0, 0, 1))
		b.fetch("1-2x2")

		b.partitions, b.ForgottenTopicsData = nil, []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: q.id, Partitions: []int32{0}}}
		q.fill(1)
		b.fetch("")
		b.ack(0, acked(1, 2, 1))

		q.produce("a", 1, "never assigned")
		for i := range 4 {
			m := q.member(fmt.Sprint(i))
			m.partitions = []int32{1, 9}
			m.fetch("p9 UNKNOWN_TOPIC_OR_PARTITION")
		}
		q.member("sixth").fetch("SHARE_SESSION_LIMIT_REACHED")
		q.member("").fetch("INVALID_REQUEST")
	})
}

func TestShareRenewal(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		q.fill(2)
		a, b := q.member("a"), q.member("b")
		a.fetch("0-1x1")
		time.Sleep(20 * time.Second)
		a.IsRenewAck = true
		a.fetch("INVALID_REQUEST", acked(0, 0, window.Renew))
		a.MaxRecords, a.MaxBytes = 0, 0
		a.fetch("", acked(0, 0, window.Renew))
		b.MaxWaitMillis = 60_000
		b.fetch("1-1x2")
		q.with(func() { q.rules.ForbidRenew = true })
		a.ack(kafka.InvalidRecordState, acked(0, 0, window.Renew))
		if took := b.fetch("0-0x2"); took != 20*time.Second {
			t.Errorf("the renewed lock lasted %v longer", took)
		}
	})
}

func TestShareRecordThatCrashesConsumersIsIsolated(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		q.fill(500)
		for _, want := range []string{"0-499x1", "0-499x2", "0-499x3", "0-249x4", "0-0x5"} {
			m := q.member("a")
			m.fetch(want)
			m.disconnect()
			synctest.Wait()
		}
		q.wantStart(1)
		q.member("a").fetch("1-1x5")
	})
}

func TestShareLimitCountsUnfinishedRecords(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		q.rules.MaxLocks = 100
		q.fill(1, 5000, 100, 100)
		slow, a, b := q.member("slow"), q.member("a"), q.member("b")
		slow.MaxRecords, b.MaxWaitMillis = 1, 10_000
		slow.fetch("0-0x1")
		a.fetch("1-5000x1")
		a.fetch("5001-5100x1", acked(1, 5000, 1))
		waiting := b.start()
		a.ack(0, acked(5001, 5001, window.Release))
		took := b.await(waiting, "5001-5001x2")
		waiting = b.start()
		a.ack(0, acked(5002, 5100, 1))
		if took += b.await(waiting, "5101-5200x1"); took > 0 {
			t.Errorf("the fetches woke after %v", took)
		}
		q.wantStart(0)
	})
}

func TestShareMembersAndPartitionsTakeTurns(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		a, b := q.member("a"), q.member("b")
		a.MaxWaitMillis, b.MaxWaitMillis = 10_000, 10_000
		first, second := a.start(), b.start()
		q.fill(1)
		a.await(first, "0-0x1")
		first = a.start(acked(0, 0, 1))
		q.fill(1)
		b.await(second, "1-1x1")
		q.fill(1)
		a.await(first, "2-2x1")

		q.reset(1, 0)
		for range 3 {
			q.fill(1)
			q.produce("a", 1, "v")
		}
		a.partitions, a.MaxRecords = []int32{0, 1}, 1
		a.fetch("3-3x1")
		before := q.writes
		a.fetch("p1 0-0x1", acked(3, 3, 1))
		a.fetch("4-4x1")
		a.fetch("p1 1-1x1", acked(4, 4, 1))
		if writes := q.writes - before; writes != 3 {
			t.Errorf("three fetches caused %d writes", writes)
		}
	})
}

func TestShareFirstStartIsStoredBeforeTheResponse(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		now := time.Now()
		q.produceAt("a", record.None, now.Add(-2*time.Hour).UnixMilli(), now.Add(-time.Minute).UnixMilli())
		for _, c := range []struct {
			reset, want string
			start       int64
		}{{"latest", "", 2}, {"earliest", "0-1x1", 0}, {"by_duration:PT1H", "1-1x1", 1}, {"by_duration:PT1S", "", 2}} {
			q.startShares(q.shareCluster)
			q.rules.OffsetReset = c.reset
			q.reset(0, sharestate.Undecided)
			q.member("a").fetch(c.want)
			q.wantStart(c.start)
		}
	})
}

func TestShareStateSurvivesARestart(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		q.fill(5, 5, 5)
		a := q.member("a")
		a.fetch("0-14x1")
		a.ack(0, acked(2, 6, 1), acked(8, 8, window.Release), acked(11, 12, 1))
		q.startShares(q.shareCluster)
		a.ack(kafka.ShareSessionNotFound, acked(0, 0, 1))
		a.ShareSessionEpoch, a.MaxBytes = 0, 1
		a.fetch("0-1x1")
		a.MaxBytes = 1 << 20
		a.fetch("7-7x1 8-8x2 9-10x1 13-14x1")
		q.bumpEpoch()
		a.fetch("ack:NOT_LEADER_OR_FOLLOWER 0-1x1 7-7x1 8-8x2 9-10x1 13-14x1", acked(0, 1, 1))
	})
}

func TestShareCoordinatorOutage(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		q.fill(2)
		a := q.member("a")
		a.fetch("0-1x1")
		q.with(func() { q.down = true })
		a.ack(kafka.RequestTimedOut, acked(0, 0, 1))
		a.ack(kafka.RequestTimedOut, acked(0, 0, 1)) // below a start offset that is not stored
		time.Sleep(time.Minute)
		a.fetch("")
		if unstored, _, _ := q.handlers.options.Shares.Problems(); len(unstored) != 1 {
			t.Errorf("problems: %v", unstored)
		}
		q.with(func() { q.down = false })
		a.fetch("1-1x2")
		q.wantStart(1)
	})
}

// Share groups and isolated leader, hung disk, reassignment: a replaced leader neither confirms nor hands out records
// once its successor serves the group.
func TestShareReplacedLeaderNeitherStoresNorDelivers(t *testing.T) {
	for want, acks := range map[string][]shareAck{
		"NOT_LEADER_OR_FOLLOWER": nil, "ack:NOT_LEADER_OR_FOLLOWER NOT_LEADER_OR_FOLLOWER": {acked(0, 0, 1)},
	} {
		withQueue(t, func(t *testing.T, q *queue) {
			q.fill(1, 1)
			a, id := q.member("a"), kafka.TopicIDPartition{ID: q.id}
			a.MaxRecords = 1
			a.fetch("0-0x1")
			q.with(func() { q.states[id] = must(q.states[id].Open(9, sharestate.Log{End: 2})) })
			a.fetch(want, acks...)
			a.fetch("NOT_LEADER_OR_FOLLOWER")
			q.wantStart(0)
		})
	}
}

func TestShareResetOverridesOldSessions(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		q.fill(10)
		old, a := q.member("old"), q.member("a")
		old.fetch("0-9x1")
		q.reset(0, 3)
		old.ack(kafka.NotLeaderOrFollower, acked(0, 9, 1))
		old.fetch("3-9x1")
		q.reset(0, 1000)
		a.fetch("NOT_LEADER_OR_FOLLOWER") // a new session finds out, although nothing is available
		a.fetch("")
		old.ack(kafka.NotLeaderOrFollower, acked(3, 9, 1))
		q.fill(1)
		a.fetch("10-10x1")
	})
}

func TestShareLogStartPassesHeldRecords(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		q.fill(10, 10, 10, 10)
		a := q.member("a")
		a.MaxRecords = 10
		a.fetch("0-9x1")
		q.deleteRecords("a", 35, 35, 0)
		a.fetch("35-39x1", acked(0, 9, window.Release))
		q.wantMetric("firn_share_records_total", "expired", 35)
		q.deleteTopic("a", 0)
		a.fetch("ack:UNKNOWN_TOPIC_ID UNKNOWN_TOPIC_ID", acked(35, 39, 1))
		q.wantMetric("firn_share_partitions", "", 0)
	})
}

// ACLs and share groups: a revocation applies to open sessions, and the group reveals no topic without Describe.
func TestShareRevokedPermissionsApplyToOpenSessions(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		const topic, group = "ALLOW alice READ TOPIC a", "ALLOW alice READ GROUP g"
		q.secure(topic, group)
		q.fill(1)
		a := q.member("a")
		a.fetch("0-0x1")
		a.MaxWaitMillis, a.partitions = 10_000, nil
		waiting := a.start()
		q.expect(apitest.DeleteACLs(topic))
		q.fill(1)
		a.await(waiting, "TOPIC_AUTHORIZATION_FAILED")
		a.ack(kafka.TopicAuthorizationFailed, acked(0, 0, 1))
		q.expect(apitest.CreateACLs(topic))
		a.fetch("1-1x1")
		q.expect(apitest.DeleteACLs(group))
		a.ack(kafka.GroupAuthorizationFailed, acked(0, 0, 1))
		q.wantStart(0)
	})
}

func TestShareClientOverItsQuotaOnlyAcknowledges(t *testing.T) {
	withQuotas(t, func(t *testing.T, n *testNode) {
		q := newQueue(n, n.createTopic("a", 1))
		q.fill(500, 1)
		q.setQuota("user=alice", "consumer_byte_rate", 100)
		a := q.member("a")
		a.fetch("0-499x1")
		a.fetch("", acked(0, 499, 1))
		if a.last.ThrottleMillis == 0 {
			t.Error("the response has no throttle time")
		}
		q.wantStart(500)
		time.Sleep(2 * time.Minute)
		a.fetch("500-500x1")
	})
}
