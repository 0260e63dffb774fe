package group

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// failOver starts a coordinator that has only the committed records.
func (h *harness) failOver() {
	h.stop()
	j, size := h.journal, 0
	j.ends = nil
	for rest := j.data; len(rest) > 0; {
		batch, after, _ := record.Next(rest)
		rest = after
		if batch.NextOffset() <= j.high {
			size += len(batch)
			j.ends = append(j.ends, size)
		}
	}
	j.data, j.end, j.held = j.data[:size], j.high, false
	h.start()
}

func isDone(answer *PendingResponse) bool {
	synctest.Wait()
	select {
	case <-answer.Done():
		return true
	default:
		return false
	}
}

func (h *harness) allowMigration() {
	config := &h.coordinator.options.Config
	config.Consumer.Migration, config.Consumer.Classic = consumer.Bidirectional, config.Classic
}

func (h *harness) staticBeat(member string, epoch int32) *PendingResponse {
	r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	r.Version, r.Group, r.MemberID, r.MemberEpoch, r.InstanceID = 1, "g", member, epoch, new("s")
	if epoch == 0 {
		r.SubscribedTopicNames, r.RebalanceTimeoutMillis = []string{"a"}, 60_000
		r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	return h.coordinator.ConsumerHeartbeat(r, machine.Client{})
}

func (h *harness) syncedPartitions(answer *PendingResponse) []int32 {
	var assignment kmsg.ConsumerMemberAssignment
	if assignment.ReadFrom(answered[*kmsg.SyncGroupResponse](h, answer).MemberAssignment) != nil || len(assignment.Topics) == 0 {
		return nil
	}
	return assignment.Topics[0].Partitions
}

func TestARetriedDeleteGroupsWaitsForTheCommit(t *testing.T) {
	inBubble(t, func(h *harness) {
		h.mustCommit("g", a(0, 7))
		h.journal.hold()
		h.coordinator.Delete("g")
		time.Sleep(commitTimeout)
		retry := h.coordinator.Delete("g")
		time.Sleep(commitTimeout)
		code := kafka.Errno(answered[*kmsg.DeleteGroupsResponse](h, retry).Groups[0].ErrorCode)
		h.failOver()
		if code != kafka.CoordinatorNotAvailable {
			t.Errorf("the retry got %v, and the new coordinator has offset %d", code, h.fetch("g", a(0, 0), true).offset)
		}
	})
}

func TestARetriedClassicLeaveWaitsForTheCommit(t *testing.T) {
	inBubble(t, func(h *harness) {
		m := h.member("g")
		h.journal.hold()
		h.coordinator.Leave(leaving("g", m.MemberID))
		time.Sleep(commitTimeout)
		retry := h.coordinator.Leave(leaving("g", m.MemberID))
		time.Sleep(commitTimeout)
		response := answered[*kmsg.LeaveGroupResponse](h, retry)
		h.failOver()
		if response.ErrorCode == 0 {
			t.Errorf("the retry got %v, and at the new coordinator the group is %s", kafka.Errno(response.Members[0].ErrorCode), h.groups()["g"])
		}
	})
}

// mixedGroup has the static member s of the consumer protocol, which owns all partitions, and a classic one that waits.
func (h *harness) mixedGroup() *kmsg.JoinGroupResponse {
	h.allowMigration()
	h.expectCode("join", answered[*kmsg.ConsumerGroupHeartbeatResponse](h, h.staticBeat("m", 0)).ErrorCode, kafka.None)
	waits := answered[*kmsg.JoinGroupResponse](h, h.sendJoin(joiningStatic("g", "c")))
	if got := h.syncedPartitions(h.coordinator.Sync(syncing("g", waits))); len(got) > 0 {
		h.t.Fatalf("the classic member has %v", got)
	}
	return waits
}

func TestSyncWaitsForAnUncommittedDowngrade(t *testing.T) {
	inBubble(t, func(h *harness) {
		c := h.mixedGroup()
		h.journal.hold()
		h.sendJoin(joiningStatic("g", "s"))
		if isDone(h.coordinator.Sync(syncing("g", c))) {
			t.Error("SyncGroup has a response")
		}
		h.journal.release()
	})
}

// Downgrade of a consumer group and leader change: members that lack their target assignment rebalance, also on a new
// coordinator.
func TestADowngradeRebalancesUnreconciledMembersAlsoAfterAFailOver(t *testing.T) {
	for name, downgrade := range map[string]func(h *harness){
		"leave": func(h *harness) { h.staticBeat("m", -1) },
		"replacement": func(h *harness) {
			h.staticBeat("m", -2)
			if isDone(h.sendJoin(joiningStatic("g", "s"))) {
				h.t.Error("the replacement has joined without the other member")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				c := h.mixedGroup()
				downgrade(h)
				h.expectCode("before", int16(h.heartbeat("g", c)), kafka.RebalanceInProgress)
				h.failOver()
				h.expectCode("after", int16(h.heartbeat("g", c)), kafka.RebalanceInProgress)
			})
		})
	}
}

func TestAReplacementRejoinsIfItsDowngradeCannotBeWritten(t *testing.T) {
	inBubble(t, func(h *harness) {
		c := h.mixedGroup()
		h.journal.rejected = kafka.NotEnoughReplicas
		joined := answered[*kmsg.JoinGroupResponse](h, h.sendJoin(joiningStatic("g", "s")))
		h.expectCode("the replacement", joined.ErrorCode, kafka.RebalanceInProgress)
		h.expectCode("the other member", int16(h.heartbeat("g", c)), kafka.None)
	})
}
