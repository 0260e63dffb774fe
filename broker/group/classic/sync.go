package classic

import (
	"bytes"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/internal/kafka"
)

// Sync handles SyncGroup. It responds with the member's assignment once the leader has sent the assignments and they
// are committed.
func (g *Group) Sync(waiter machine.Waiter, request *kmsg.SyncGroupRequest) machine.Step {
	// Wait for earlier records: the assignment may come from a downgrade from the consumer protocol that is not committed
	// yet.
	step := machine.Step{AfterEarlier: true}
	if response := g.syncGroup(waiter, request, &step); response != nil {
		step.Replies = append(step.Replies, machine.Reply{Waiter: waiter, Response: response})
	}
	return step
}

// syncGroup returns the response, or nil if the request must wait.
func (g *Group) syncGroup(waiter machine.Waiter, request *kmsg.SyncGroupRequest, step *machine.Step,
) *kmsg.SyncGroupResponse {
	m, err := g.member(request.MemberID, request.InstanceID)
	switch {
	case err != nil:
		return syncError(kafka.CodeOf(err))
	case request.Generation != g.generation:
		return syncError(kafka.IllegalGeneration)
	case contradicts(request.ProtocolType, &g.protocolType) || contradicts(request.Protocol, g.protocol):
		return syncError(kafka.InconsistentGroupProtocol)
	case g.state == PreparingRebalance:
		return syncError(kafka.RebalanceInProgress)
	}
	m.unsynced = false
	if !g.awaitsSync() {
		g.expectSync(time.Time{})
	}
	if g.state == Stable {
		return g.assigned(m)
	}
	// Fail any earlier SyncGroup, which the client has abandoned.
	g.respondToSync(m, syncError(kafka.RebalanceInProgress), step)
	m.sync = waiter
	if m.id == g.leader && !g.writing {
		g.assign(request.GroupAssignment, step)
	}
	return nil
}

// contradicts reports whether a request names a protocol or protocol type other than the group's.
func contradicts(said, is *string) bool {
	return said != nil && is != nil && *said != *is
}

// assign writes the leader's assignment. Omitted members get an empty one, and unknown members are ignored.
func (g *Group) assign(list []kmsg.SyncGroupRequestGroupAssignment, step *machine.Step) {
	assignments := make(map[string][]byte, len(list))
	for _, a := range list {
		assignments[a.MemberID] = bytes.Clone(a.MemberAssignment)
	}
	generation := g.generation
	g.writing = true
	g.write(step, assignments, func(now time.Time, err error) machine.Step {
		return g.written(now, generation, assignments, err)
	})
}

// written handles the outcome of writing a generation's assignments. On success the group becomes Stable, and after an
// error it rebalances again. It does nothing if another rebalance has already begun.
func (g *Group) written(now time.Time, generation int32, assignments map[string][]byte, err error) machine.Step {
	var step machine.Step
	if g.state != CompletingRebalance || g.generation != generation {
		return step
	}
	g.writing = false
	if err != nil {
		g.propagate(now, writeError(err), &step)
		g.rebalance(now, &step, machine.Rebalance{Cause: "failed to write the assignment: " + err.Error()})
		return step
	}
	g.enter(Stable, now)
	for _, m := range g.members {
		m.assignment = assignments[m.id]
	}
	g.propagate(now, kafka.None, &step)
	return step
}

// propagate responds to all pending SyncGroup requests. On an error, it clears all assignments.
func (g *Group) propagate(now time.Time, code kafka.Errno, step *machine.Step) {
	for _, m := range g.members {
		if code != kafka.None {
			m.assignment = nil
		}
		if m.sync == 0 {
			continue
		}
		response := g.assigned(m)
		if code != kafka.None {
			response = syncError(code)
		}
		g.respondToSync(m, response, step)
		g.expect(m, now.Add(m.sessionTimeout))
	}
}

// assigned builds the SyncGroup response with a member's assignment.
func (g *Group) assigned(m *member) *kmsg.SyncGroupResponse {
	response := kmsg.NewPtrSyncGroupResponse()
	protocolType := g.protocolType // copied, because the response outlives the event
	response.ProtocolType, response.Protocol = &protocolType, g.protocol
	response.MemberAssignment = m.assignment
	return response
}

func syncError(code kafka.Errno) *kmsg.SyncGroupResponse {
	response := kmsg.NewPtrSyncGroupResponse()
	response.ErrorCode = int16(code)
	return response
}

// respondToSync responds to a member's pending SyncGroup, if any.
func (g *Group) respondToSync(m *member, response *kmsg.SyncGroupResponse, step *machine.Step) {
	if m.sync != 0 {
		step.Replies = append(step.Replies, machine.Reply{Waiter: m.sync, Response: response})
		m.sync = 0
	}
}

// expectSync sets the deadline for the members' SyncGroup requests. The zero time cancels it.
func (g *Group) expectSync(deadline time.Time) {
	g.syncDeadline = deadline
	if !deadline.IsZero() {
		g.arm(deadline)
		return
	}
	for _, m := range g.members {
		m.unsynced = false
	}
}

func (g *Group) awaitsSync() bool {
	for _, m := range g.members {
		if m.unsynced {
			return true
		}
	}
	return false
}

// writeError returns the code for a failed write of the group. An oversized record becomes UNKNOWN_SERVER_ERROR,
// because rejoining would not help.
func writeError(err error) kafka.Errno {
	switch code := kafka.CodeOf(err); code {
	case kafka.MessageTooLarge, kafka.RecordListTooLarge:
		return kafka.UnknownServerError
	default:
		return code
	}
}
