package classic

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/wirestring"
)

// The JoinGroup versions that introduced these features.
const (
	memberIDRequiredVersion = 4 // KIP-394
	skipAssignmentVersion   = 9 // KIP-814
)

// Join is a JoinGroup request.
type Join struct {
	Waiter  machine.Waiter
	Request *kmsg.JoinGroupRequest
	Client  machine.Client
	// NewID is a random UUID that becomes the suffix of a new member's id. It is unused if the request has a member id.
	NewID string
}

// Join handles JoinGroup from a new or rejoining member. A member without an id gets one and must retry with it
// (KIP-394), unless it is static or uses an older version. The response usually comes when the rebalance ends.
func (g *Group) Join(now time.Time, j Join) machine.Step {
	var step machine.Step
	if response := g.joinGroup(now, j, &step); response != nil {
		step.Replies = append(step.Replies, machine.Reply{Waiter: j.Waiter, Response: response})
	}
	return step
}

// joinGroup implements Join. It returns an immediate response, or nil if the reply is deferred or was already added to
// step.
func (g *Group) joinGroup(now time.Time, j Join, step *machine.Step) *kmsg.JoinGroupResponse {
	request := j.Request
	if timeout := milliseconds(request.SessionTimeoutMillis); timeout < g.settings.MinSessionTimeout ||
		timeout > g.settings.MaxSessionTimeout {
		return joinError(kafka.InvalidSessionTimeout, request.MemberID)
	}
	if !g.hasRoomFor(request.MemberID) {
		g.turnAway(now, request.MemberID, step)
		return joinError(kafka.GroupMaxSizeReached, "")
	}
	if !g.supports(request.ProtocolType, request.Protocols) {
		return joinError(kafka.InconsistentGroupProtocol, request.MemberID)
	}
	if request.MemberID == "" {
		return g.joinNew(now, j, step)
	}
	if _, known := g.pending[request.MemberID]; known && request.InstanceID == nil {
		g.admit(now, j, request.MemberID, step)
		return nil
	}
	m, err := g.member(request.MemberID, request.InstanceID)
	if err != nil {
		return joinError(kafka.CodeOf(err), request.MemberID)
	}
	return g.joinAgain(now, j, m, step)
}

// hasRoomFor reports whether the group may take a member without growing beyond its limit. During a rebalance only
// members that have rejoined count, so an oversized group drops the last to rejoin.
func (g *Group) hasRoomFor(memberID string) bool {
	m, known := g.byID[memberID]
	switch g.state {
	case PreparingRebalance:
		return known && m.join != 0 || g.joining() < g.settings.MaxSize
	case CompletingRebalance, Stable:
		return known || len(g.members) < g.settings.MaxSize
	}
	return true
}

// turnAway removes a member that does not fit within the group's size limit, so that the rebalance does not wait for
// it.
func (g *Group) turnAway(now time.Time, memberID string, step *machine.Step) {
	delete(g.pending, memberID)
	if m, known := g.byID[memberID]; known {
		g.remove(m, step)
	}
	g.maybeCompleteJoin(now, step)
}

// supports reports whether a joining member has the group's protocol type, and offers a protocol that all members
// support. An empty group accepts any member that names a protocol type and at least one protocol.
func (g *Group) supports(protocolType string, protocols []kmsg.JoinGroupRequestProtocol) bool {
	if g.state == Empty {
		return protocolType != "" && len(protocols) > 0
	}
	if protocolType != g.protocolType {
		return false
	}
	for _, p := range protocols {
		if g.support[p.Name] == len(g.members) {
			return true
		}
	}
	return false
}

// joinNew handles a join without a member id.
func (g *Group) joinNew(now time.Time, j Join, step *machine.Step) *kmsg.JoinGroupResponse {
	request := j.Request
	if request.InstanceID != nil {
		newID := j.memberID(*request.InstanceID)
		if m, found := g.static[*request.InstanceID]; found {
			g.replaceStatic(now, j, m, newID, step)
		} else {
			g.admit(now, j, newID, step)
		}
		return nil
	}
	newID := j.memberID(j.Client.ID)
	if request.Version < memberIDRequiredVersion {
		g.admit(now, j, newID, step)
		return nil
	}
	g.pending[newID] = now.Add(milliseconds(request.SessionTimeoutMillis))
	g.arm(g.pending[newID])
	return joinError(kafka.MemberIDRequired, newID)
}

// memberID returns a new member's id. It truncates the prefix if the id would be too long for the protocol.
func (j *Join) memberID(prefix string) string {
	suffix := "-" + j.NewID
	return wirestring.TruncateTo(prefix, wirestring.MaxBytes-len(suffix)) + suffix
}

// admit adds a new member and starts a rebalance.
func (g *Group) admit(now time.Time, j Join, memberID string, step *machine.Step) {
	m := &member{id: memberID, instanceID: j.Request.InstanceID, isNew: true, join: j.Waiter}
	m.set(j)
	if len(g.members) == 0 {
		g.protocolType = j.Request.ProtocolType
	}
	if g.initial {
		g.prolong = true
	}
	g.add(m)
	g.expect(m, now.Add(newMemberTimeout))
	g.rebalance(now, step, j.Why("a new member joined", m.id))
}

// joinAgain handles a join from an existing member.
func (g *Group) joinAgain(now time.Time, j Join, m *member, step *machine.Step) *kmsg.JoinGroupResponse {
	unchanged := m.hasProtocols(newProtocols(j.Request.Protocols))
	switch {
	case g.state == CompletingRebalance && unchanged:
		return g.joined(m) // the member may have missed the first response
	case g.state == Stable && unchanged && g.leader != m.id:
		// A follower that rejoins with unchanged metadata does not trigger a rebalance. The leader does, because it may have
		// seen other changes, such as new partitions.
		return g.joined(m)
	}
	why := "a member rejoined with different protocols"
	if unchanged {
		why = "the leader rejoined"
	}
	g.update(m, j, step)
	g.rebalance(now, step, j.Why(why, m.id))
	return nil
}

// Why describes the rebalance that this request triggers, for the log.
func (j *Join) Why(cause, memberID string) machine.Rebalance {
	why := machine.Rebalance{Member: memberID, Cause: cause}
	if j.Request.Reason != nil {
		why.Reason = *j.Request.Reason
	}
	return why
}

// update stores a member's new metadata and parks its request. It fails any earlier pending JoinGroup, whose connection
// the client has abandoned.
func (g *Group) update(m *member, j Join, step *machine.Step) {
	g.respondToJoin(m, joinError(kafka.RebalanceInProgress, m.id), step)
	g.count(m, -1)
	m.set(j)
	g.count(m, 1)
	m.join = j.Waiter
}

// joined builds a successful JoinGroup response. Only the leader gets the member list.
func (g *Group) joined(m *member) *kmsg.JoinGroupResponse {
	response := kmsg.NewPtrJoinGroupResponse()
	response.MemberID, response.LeaderID = m.id, g.leader
	protocolType := g.protocolType // copied, because the response outlives the event
	response.Generation, response.ProtocolType, response.Protocol = g.generation, &protocolType, g.protocol
	if m.id == g.leader {
		response.Members = g.memberList()
	}
	return response
}

// memberList returns all members, including the leader, for the leader's JoinGroup response.
func (g *Group) memberList() []kmsg.JoinGroupResponseMember {
	list := make([]kmsg.JoinGroupResponseMember, len(g.members))
	for i, m := range g.members {
		list[i] = kmsg.JoinGroupResponseMember{
			MemberID: m.id, InstanceID: m.instanceID, ProtocolMetadata: m.metadata(g.protocol),
		}
	}
	return list
}

func joinError(code kafka.Errno, memberID string) *kmsg.JoinGroupResponse {
	response := kmsg.NewPtrJoinGroupResponse()
	response.ErrorCode, response.MemberID = int16(code), memberID
	return response
}

// respondToJoin responds to a member's pending JoinGroup, if any.
func (g *Group) respondToJoin(m *member, response *kmsg.JoinGroupResponse, step *machine.Step) {
	if m.join != 0 {
		step.Replies = append(step.Replies, machine.Reply{Waiter: m.join, Response: response})
		m.join = 0
	}
}
