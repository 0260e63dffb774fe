package share

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/membership"
	"github.com/firnlog/firn/broker/group/records"
)

// CheckHeartbeat validates a request as far as that is possible without the group's state.
func CheckHeartbeat(request *kmsg.ShareGroupHeartbeatRequest) error {
	switch {
	case request.MemberEpoch < membership.LeaveEpoch:
		return membership.Invalid(fmt.Sprintf("MemberEpoch is %d", request.MemberEpoch))
	case request.MemberEpoch == membership.JoinEpoch && len(request.SubscribedTopicNames) == 0:
		return membership.Invalid("a joining member must subscribe to at least one topic")
	}
	return membership.Identity{
		Group: request.GroupID, Member: request.MemberID, Rack: request.RackID, Epoch: request.MemberEpoch,
	}.Check()
}

// Heartbeat lets a member join, stay or leave. The request must have passed CheckHeartbeat. The response is returned
// separately from the step, because the caller must also store the states from Uninitialized before sending it.
func (g *Group) Heartbeat(now time.Time, request *kmsg.ShareGroupHeartbeatRequest, client machine.Client) (
	machine.Step, *kmsg.ShareGroupHeartbeatResponse, error,
) {
	before, err := g.identify(request)
	if err != nil {
		return machine.Step{}, nil, err
	}
	c, response := &membership.Change{Now: now}, kmsg.NewPtrShareGroupHeartbeatResponse()
	response.MemberID, response.MemberEpoch = &request.MemberID, request.MemberEpoch
	if request.MemberEpoch == membership.LeaveEpoch {
		g.remove(c, before)
		return c.Step(), response, nil
	}
	g.assign(c, g.subscribe(c, before, request, client))
	after, intervals := g.reconcile(c, g.members[before.id]), g.cluster.Intervals(g.id)
	c.Then(func() { g.timers.Set(after.id, membership.Session, now.Add(intervals.Session)) })
	response.MemberEpoch, response.HeartbeatIntervalMillis = after.current.Epoch, int32(intervals.Heartbeat.Milliseconds())
	missed := request.MemberEpoch != before.current.Epoch // the last response was lost
	if missed || request.SubscribedTopicNames != nil || !after.target.Equal(assignmentOf(before.current.Assigned)) {
		response.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		for _, one := range after.current.Assigned {
			response.Assignment.TopicPartitions = append(response.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: one.TopicID, Partitions: one.Partitions})
		}
	}
	return c.Step(), response, nil
}

// identify returns the member that sent a heartbeat, or a new member on the first join. It checks the group size for a
// joining member, and the member epoch for one that stays.
func (g *Group) identify(request *kmsg.ShareGroupHeartbeatRequest) (member, error) {
	m, err := membership.Find(g.id, g.members, request.MemberID)
	switch {
	case request.MemberEpoch == membership.JoinEpoch:
		m.id = request.MemberID
		return m, membership.CheckRoom(g.id, g.members, m.id, g.settings.MaxSize)
	case err != nil || request.MemberEpoch == membership.LeaveEpoch:
		return m, err
	}
	ownsNothing := func() bool { return true }
	return m, membership.CheckEpoch(m.id, request.MemberEpoch, m.current.Epoch, m.current.PreviousEpoch, ownsNothing)
}

// subscribe stores the member's rack, client and subscribed topics from a heartbeat, and reports whether the topics
// have changed.
func (g *Group) subscribe(c *membership.Change, m member, request *kmsg.ShareGroupHeartbeatRequest,
	client machine.Client,
) bool {
	before := m.subscription
	m.subscription = records.ShareMemberValue{
		RackID: cmp.Or(request.RackID, before.RackID), ClientID: client.ID, ClientHost: client.Host, Topics: before.Topics,
	}
	if request.SubscribedTopicNames != nil {
		m.subscription.Topics = slices.Compact(slices.Sorted(slices.Values(request.SubscribedTopicNames)))
	}
	if value := m.subscription.Append(nil); !bytes.Equal(value, before.Append(nil)) {
		membership.Put(c, g.members, m.id, m)
		c.Write(g.key(records.ShareMember, m.id), value)
	}
	return !slices.Equal(before.Topics, m.subscription.Topics)
}

// reconcile advances a member to the group epoch and its target assignment, and returns the updated member.
func (g *Group) reconcile(c *membership.Change, m member) member {
	if m.current.Epoch != g.metadata.Epoch {
		m.current = records.ShareCurrentMemberValue{
			Epoch: g.metadata.Epoch, PreviousEpoch: m.current.Epoch, Assigned: listOf(m.target),
		}
		membership.Put(c, g.members, m.id, m)
		c.Write(g.key(records.ShareCurrentMember, m.id), m.current.Append(nil))
	}
	return m
}

func (g *Group) remove(c *membership.Change, members ...member) {
	for _, m := range members {
		for _, kind := range []records.Kind{records.ShareCurrentMember, records.ShareTargetMember, records.ShareMember} {
			c.Write(g.key(kind, m.id), nil)
		}
		membership.Remove(c, g.members, m.id)
		c.Then(func() { g.timers.Forget(m.id) })
	}
	g.assign(c, true)
}

// NextDeadline implements machine.Group.
func (g *Group) NextDeadline() (time.Time, bool) { return g.timers.Next(), !g.timers.Next().IsZero() }

// Tick removes the members whose sessions have expired.
func (g *Group) Tick(now time.Time) machine.Step {
	c := &membership.Change{Now: now}
	if overdue := membership.Overdue(&g.timers, g.members, now); len(overdue) > 0 {
		g.remove(c, overdue...)
	}
	c.Then(g.timers.Rearm)
	return c.Step()
}
