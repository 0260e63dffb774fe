package consumer

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/classic"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/membership"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
)

// memberIDRequiredVersion is the first JoinGroup version in which a new member gets its id with MEMBER_ID_REQUIRED, and
// must join again (KIP-394).
const memberIDRequiredVersion = 4

// Join handles JoinGroup from a classic member, which rejoins whenever its assignment must change. The assignment comes
// from the group's target, so the member is never a leader and waits for no other member. The group must have members:
// an empty one is converted to a classic group first.
func (g *Group) Join(now time.Time, j classic.Join) (machine.Step, error) {
	c := g.begin(now)
	request, id := j.Request, j.Request.MemberID
	if id == "" {
		id = j.NewID
	}
	timeout, bounds := milliseconds(request.SessionTimeoutMillis), c.settings.Classic
	if timeout < bounds.MinSessionTimeout || timeout > bounds.MaxSessionTimeout {
		return c.Rejected(fmt.Errorf("invalid session timeout %v: %w", timeout, kafka.InvalidSessionTimeout))
	}
	if err := c.hasRoomFor(id); err != nil {
		return c.Rejected(err)
	}
	if !c.supports(request) {
		return c.Rejected(fmt.Errorf("member %q has no assignor in common with all classic members: %w", id,
			kafka.InconsistentGroupProtocol))
	}
	if request.MemberID == "" && request.InstanceID == nil && request.Version >= memberIDRequiredVersion {
		response := kmsg.NewPtrJoinGroupResponse()
		response.Version, response.ErrorCode, response.MemberID = request.Version, int16(kafka.MemberIDRequired), id
		c.Reply(j.Waiter, response)
		return c.Step(), nil
	}
	subscription, err := subscriptionOf(request)
	if err != nil {
		return c.Rejected(err)
	}
	if step, ok := g.downgradeByReplacement(now, j); ok {
		return step, nil
	}
	before, err := c.identifyClassic(id, request)
	if err != nil {
		return c.Rejected(err)
	}
	after := before.with(func(next *member) { next.subscribeClassic(j, subscription) })
	epoch := g.epoch
	if err := c.update(before, after, j.Client.Sight); err != nil {
		return c.Rejected(err)
	}
	if g.epoch != epoch {
		why := j.Why("a member joined or changed its subscription", id)
		c.Rebalance = &why
	}
	after = c.reconcile(after, c.ownedByName(subscription.OwnedPartitions), subscriptionDiffers(before, after))
	c.Then(func() {
		c.expectWithin(after.id, c.sessionTimeout(after))
		c.expectSync(after)
	})
	c.Reply(j.Waiter, joined(request.Version, after))
	return c.Step(), nil
}

// supports reports whether a joining classic member has an assignor in common with all classic members of the group. A
// common assignor is needed if the group is downgraded to the classic protocol.
func (g *Group) supports(request *kmsg.JoinGroupRequest) bool {
	if request.ProtocolType != consumerProtocolType || len(request.Protocols) == 0 {
		return false
	}
	classicMembers, votes := 0, map[string]int{}
	for _, m := range g.members {
		if m.classic() {
			classicMembers++
			for _, protocol := range m.subscription.Classic.Protocols {
				votes[protocol.Name]++
			}
		}
	}
	return slices.ContainsFunc(request.Protocols, func(p kmsg.JoinGroupRequestProtocol) bool {
		return votes[p.Name] == classicMembers
	})
}

// subscriptionOf parses a member's subscription from the metadata of its first protocol.
func subscriptionOf(request *kmsg.JoinGroupRequest) (*kmsg.ConsumerMemberMetadata, error) {
	var subscription kmsg.ConsumerMemberMetadata
	if err := subscription.ReadFrom(slices.Clone(request.Protocols[0].Metadata)); err != nil {
		return nil, fmt.Errorf("failed to parse the subscription for %q (%w): %w", request.Protocols[0].Name, err,
			kafka.InconsistentGroupProtocol)
	}
	return &subscription, nil
}

func (c *change) identifyClassic(id string, request *kmsg.JoinGroupRequest) (*member, error) {
	if request.InstanceID != nil {
		if request.MemberID == "" {
			return c.joinStatic(id, *request.InstanceID, true)
		}
		return c.staticOwner(id, *request.InstanceID)
	}
	if m, err := c.member(id); err == nil {
		return m, nil
	}
	return newMember(id), nil
}

func (m *member) subscribeClassic(j classic.Join, subscription *kmsg.ConsumerMemberMetadata) {
	request, s := j.Request, &m.subscription
	s.InstanceID = otherwise(request.InstanceID, s.InstanceID)
	s.RackID = otherwise(subscription.Rack, s.RackID)
	s.RebalanceTimeoutMs = request.RebalanceTimeoutMillis
	if s.RebalanceTimeoutMs < 0 { // version 0 has no rebalance timeout
		s.RebalanceTimeoutMs = request.SessionTimeoutMillis
	}
	s.Topics, s.Regex = nameSet(subscription.Topics), new(string)
	s.ClientID, s.ClientHost = j.Client.ID, j.Client.Host
	s.Classic = &records.ClassicMember{SessionTimeoutMs: request.SessionTimeoutMillis}
	for _, p := range request.Protocols {
		if slices.ContainsFunc(s.Classic.Protocols, func(had records.ClassicProtocol) bool { return had.Name == p.Name }) {
			continue // a member has one vote for each protocol
		}
		s.Classic.Protocols = append(s.Classic.Protocols, records.ClassicProtocol{
			Name: p.Name, Metadata: slices.Clone(p.Metadata), // p.Metadata aliases the request buffer
		})
	}
}

// ownedByName converts the partitions that a classic member reports as owned from topic names to topic ids. Clients
// with an old subscription version report none, which is correct because they revoke all partitions before they rejoin.
func (g *Group) ownedByName(list []kmsg.ConsumerMemberMetadataOwnedPartition) owned {
	topics, has := g.topics(), owned{}
	for _, one := range list {
		if topic, ok := topics.Named(one.Topic); ok {
			for _, partition := range one.Partitions {
				has[kafka.TopicIDPartition{ID: topic.ID, Partition: partition}] = struct{}{}
			}
		}
	}
	return has
}

func joined(version int16, m *member) kmsg.Response {
	response := kmsg.NewPtrJoinGroupResponse()
	response.Version, response.MemberID, response.Generation = version, m.id, m.epoch
	protocolType, protocol := consumerProtocolType, m.subscription.Classic.Protocols[0].Name
	response.ProtocolType, response.Protocol = &protocolType, &protocol
	return response
}

// Sync handles SyncGroup from a classic member, and responds with its current assignment.
func (g *Group) Sync(now time.Time, waiter machine.Waiter, request *kmsg.SyncGroupRequest) (machine.Step, error) {
	c := g.begin(now)
	m, err := g.classicMember(request.MemberID, request.InstanceID, request.Generation)
	if err != nil {
		return c.Rejected(err)
	}
	protocol := m.subscription.Classic.Protocols[0].Name
	if differs(request.ProtocolType, consumerProtocolType) || differs(request.Protocol, protocol) {
		return c.Rejected(fmt.Errorf("member %q uses %s: %w", m.id, protocol, kafka.InconsistentGroupProtocol))
	}
	// If the member is behind the group epoch, tell it to rejoin. The exception is a member that must revoke partitions:
	// it needs its assignment first, to learn which ones.
	if g.epoch > m.epoch && m.state != unrevoked {
		c.Then(func() { c.expectJoin(m) })
		step := c.Step()
		step.Replies = []machine.Reply{{Waiter: waiter, Response: syncResponse(request, nil, kafka.RebalanceInProgress)}}
		return step, nil
	}
	c.Then(func() {
		c.timers.Clear(m.id, membership.Sync)
		c.expectWithin(m.id, g.sessionTimeout(m))
	})
	c.Reply(waiter, syncResponse(request, g.consumerAssignment(m), kafka.None))
	return c.Step(), nil
}

func differs(said *string, is string) bool { return said != nil && *said != is }

func syncResponse(request *kmsg.SyncGroupRequest, assignment []byte, code kafka.Errno) kmsg.Response {
	response := kmsg.NewPtrSyncGroupResponse()
	response.Version, response.ErrorCode = request.Version, int16(code)
	if code == kafka.None {
		response.ProtocolType, response.Protocol = request.ProtocolType, request.Protocol
		response.MemberAssignment = assignment
	}
	return response
}

// consumerAssignment encodes a member's current assignment in the classic format, in the member's version.
func (g *Group) consumerAssignment(m *member) []byte {
	return encodeAssignment(g.topics(), m, m.assigned.assignment())
}

// HeartbeatClassic keeps a classic member's session alive. REBALANCE_IN_PROGRESS tells it to join again: the epoch has
// grown, the member must revoke partitions, or all partitions that it waits for are free.
func (g *Group) HeartbeatClassic(now time.Time, waiter machine.Waiter, request *kmsg.HeartbeatRequest) (
	machine.Step, error,
) {
	c := g.begin(now)
	m, err := g.classicMember(request.MemberID, request.InstanceID, request.Generation)
	if err != nil {
		return c.Rejected(err)
	}
	response := kmsg.NewPtrHeartbeatResponse()
	response.Version = request.Version
	c.Then(func() { c.expectWithin(m.id, g.sessionTimeout(m)) })
	if g.epoch > m.epoch || m.state == unrevoked || m.state == unreleased && !g.waits(m) {
		response.ErrorCode = int16(kafka.RebalanceInProgress)
		c.Then(func() { c.expectJoin(m) })
	}
	c.Reply(waiter, response)
	return c.Step(), nil
}

// waits reports whether another member still owns a partition of m's target assignment.
func (g *Group) waits(m *member) bool {
	for topic, numbers := range g.target[m.id] {
		for _, partition := range numbers {
			if !m.assigned.has(topic, partition) && !g.isFree(m, topic, partition) {
				return true
			}
		}
	}
	return false
}

// classicMember finds the member that a request of the classic protocol is from.
func (g *Group) classicMember(id string, instanceID *string, generation int32) (*member, error) {
	find := func() (*member, error) { return g.member(id) }
	if instanceID != nil {
		find = func() (*member, error) { return g.staticOwner(id, *instanceID) }
	}
	m, err := find()
	switch {
	case err != nil:
		return nil, err
	case !m.classic():
		return nil, fmt.Errorf("member %q uses the consumer protocol: %w", id, kafka.UnknownMemberID)
	case m.epoch != generation:
		return nil, fmt.Errorf("member %q is in generation %d: %w", id, m.epoch, kafka.IllegalGeneration)
	}
	return m, nil
}

// LeaveClassic handles LeaveGroup. It removes members of either protocol, because admin clients use it too. Static
// members may be identified by instance id alone.
func (g *Group) LeaveClassic(now time.Time, waiter machine.Waiter, request *kmsg.LeaveGroupRequest) machine.Step {
	c := g.begin(now)
	leaving := request.Members
	if request.Version < manyLeaveVersion {
		leaving = []kmsg.LeaveGroupRequestMember{{MemberID: request.MemberID}}
	}
	response := kmsg.NewPtrLeaveGroupResponse()
	response.Version = request.Version
	var gone []*member
	for _, one := range leaving {
		result := kmsg.NewLeaveGroupResponseMember()
		result.MemberID, result.InstanceID = one.MemberID, one.InstanceID
		m, err := g.sentAway(one)
		if err == nil && !slices.Contains(gone, m) {
			gone = append(gone, m)
			if c.Rebalance == nil { // log only the first member that leaves
				why := classic.LeftBecause(one)
				c.Rebalance = &why
			}
		}
		result.ErrorCode = int16(kafka.CodeOf(err))
		response.Members = append(response.Members, result)
	}
	if request.Version < manyLeaveVersion {
		response.ErrorCode, response.Members = response.Members[0].ErrorCode, nil
	}
	if len(gone) > 0 {
		c.fence(gone...)
	}
	c.Reply(waiter, response)
	return c.Step()
}

// manyLeaveVersion is the first LeaveGroup version with a list of members, each with its own error code (KIP-345).
const manyLeaveVersion = 3

func (g *Group) sentAway(leaving kmsg.LeaveGroupRequestMember) (*member, error) {
	if leaving.InstanceID == nil {
		return g.member(leaving.MemberID)
	}
	id := leaving.MemberID
	if id == "" {
		id = g.static[*leaving.InstanceID]
	}
	return g.staticOwner(id, *leaving.InstanceID)
}

// expectJoin starts the timer within which a classic member must rejoin, unless it is already running. The timer lasts
// for the member's rebalance timeout.
func (c *change) expectJoin(m *member) {
	if !c.timers.IsSet(m.id, membership.Join) {
		c.timers.Set(m.id, membership.Join, c.Now.Add(m.rebalanceTimeout()))
	}
}

// expectSync stops a classic member's join timer, and requires its SyncGroup within its rebalance timeout.
func (c *change) expectSync(m *member) {
	c.timers.Clear(m.id, membership.Join)
	c.timers.Set(m.id, membership.Sync, c.Now.Add(m.rebalanceTimeout()))
}

func milliseconds(n int32) time.Duration { return time.Duration(n) * time.Millisecond }
