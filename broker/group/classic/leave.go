package classic

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/internal/kafka"
)

// manyLeaveVersion is the first LeaveGroup version with a list of members, each with its own error code (KIP-345).
const manyLeaveVersion = 3

// Leave handles LeaveGroup, which removes members. An admin client may identify static members by instance id alone. If
// the group becomes empty, the response waits until the group's record is committed, so that the group stays empty
// after a crash.
func (g *Group) Leave(now time.Time, waiter machine.Waiter, request *kmsg.LeaveGroupRequest) machine.Step {
	var step machine.Step
	leaving := request.Members
	if request.Version < manyLeaveVersion {
		leaving = []kmsg.LeaveGroupRequestMember{{MemberID: request.MemberID}}
	}
	response := kmsg.NewPtrLeaveGroupResponse()
	before := len(g.members)
	var why machine.Rebalance
	for _, l := range leaving {
		left := len(g.members)
		code := kafka.CodeOf(g.leave(l, &step))
		if len(g.members) < left && why.Cause == "" { // log only the first member that leaves
			why = LeftBecause(l)
		}
		response.Members = append(response.Members, kmsg.LeaveGroupResponseMember{
			MemberID: l.MemberID, InstanceID: l.InstanceID, ErrorCode: int16(code),
		})
	}
	if request.Version < manyLeaveVersion {
		response.ErrorCode = response.Members[0].ErrorCode
	}
	if len(g.members) < before {
		g.rebalance(now, &step, why)
	} else {
		g.maybeCompleteJoin(now, &step) // the rebalance may have waited for a pending member that has now left
	}
	step.Replies = append(step.Replies, machine.Reply{Waiter: waiter, Response: response})
	return step
}

// LeftBecause describes the rebalance that a leaving member triggers, for the log.
func LeftBecause(l kmsg.LeaveGroupRequestMember) machine.Rebalance {
	why := machine.Rebalance{Member: l.MemberID, Cause: "a member left"}
	if why.Member == "" && l.InstanceID != nil {
		why.Member = *l.InstanceID
	}
	if l.Reason != nil {
		why.Reason = *l.Reason
	}
	return why
}

func (g *Group) leave(l kmsg.LeaveGroupRequestMember, step *machine.Step) error {
	if _, found := g.pending[l.MemberID]; found {
		delete(g.pending, l.MemberID)
		return nil
	}
	memberID := l.MemberID
	if memberID == "" && l.InstanceID != nil {
		static, found := g.static[*l.InstanceID]
		if !found {
			return kafka.UnknownMemberID
		}
		memberID = static.id
	}
	m, err := g.member(memberID, l.InstanceID)
	if err != nil {
		return err
	}
	g.remove(m, step)
	return nil
}
