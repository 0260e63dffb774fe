package streams

import (
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/membership"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/broker/group/streams/topology"
)

// Heartbeat lets a member join, leave or report its tasks. The reply is a *Response. After an error the group is
// unchanged.
func (g *Group) Heartbeat(now time.Time, waiter machine.Waiter, h Heartbeat) (machine.Step, error) {
	c := g.begin(now)
	handle := c.stay
	if h.request.MemberEpoch < membership.JoinEpoch {
		handle = c.leave
	}
	response, err := handle(h)
	if err != nil {
		return c.Rejected(err)
	}
	c.Reply(waiter, response)
	return c.Step(), nil
}

// stay handles the heartbeat of a member that joins or remains in the group.
func (c *change) stay(h Heartbeat) (*Response, error) {
	identify := c.identify
	if h.request.MemberEpoch == membership.JoinEpoch {
		identify = c.admit
	}
	before, err := identify(h)
	if err != nil {
		return nil, err
	}
	l := c.layout()
	if err := checkOwned(before, h.owned, l); err != nil {
		return nil, err
	}
	after, rebalance := c.updateMember(before, h)
	c.noteProgress(after.id, h.progress)
	c.noteShutdown(h)
	c.refresh(l, rebalance)
	c.assign(l)
	after = c.reconcile(after, h.owned)
	c.Then(func() { c.expectHeartbeat(after, c.Now) })
	return c.respond(h, l, before, after), nil
}

// sender returns the member that has sent a heartbeat.
func (g *Group) sender(h Heartbeat) (*member, error) {
	if instance := h.request.InstanceID; instance != nil {
		if err := g.static.CheckOwner(g.id, h.request.MemberID, *instance); err != nil {
			return nil, err
		}
	}
	return membership.Find(g.id, g.members, h.request.MemberID)
}

// identify returns the member that sent a heartbeat. It fails if the member is unknown or its epoch is not valid.
func (g *Group) identify(h Heartbeat) (*member, error) {
	m, err := g.sender(h)
	if err != nil {
		return nil, err
	}
	return m, membership.CheckEpoch(m.id, h.request.MemberEpoch, m.epoch, m.previousEpoch, func() bool {
		for r := range h.owned {
			// A response that the member missed may have promoted the task to active.
			if !m.assigned.has(r.Task, r.role) && !m.assigned.has(r.Task, active) {
				return false
			}
		}
		return h.owned != nil
	})
}

// admit returns the member for a joining heartbeat. It is a new member, an existing member that rejoins after being
// fenced (KAFKA-19233), or the successor of a static member.
func (c *change) admit(h Heartbeat) (*member, error) {
	if err := c.adopt(h.topology); err != nil {
		return nil, err
	}
	id, settings := h.request.MemberID, c.settings()
	if len(c.members) == 0 {
		membership.Set(&c.Change, &c.delayedUntil, c.Now.Add(settings.InitialDelay))
	}
	if owner, taken := c.static[orEmpty(h.request.InstanceID)]; taken && owner != id {
		return c.succeed(c.members[owner], id)
	}
	if m, known := c.members[id]; known {
		return m, nil
	}
	return newMember(id), membership.CheckRoom(c.id, c.members, id, settings.MaxSize)
}

// adopt stores the topology of a joining member. Only an empty group may change its topology.
func (c *change) adopt(sent *topology.Topology) error {
	switch {
	case c.topology != nil && c.topology.Equal(sent):
		return nil
	case len(c.members) > 0:
		return membership.Invalid("the group's members run a different topology: stop all of them before starting the " +
			"new version, or use another application.id")
	}
	membership.Set(&c.Change, &c.topology, sent)
	c.write(records.StreamsTopology, "", sent.Encoded())
	return nil
}

// succeed replaces old, a static member that has left, by a member with the given id, which inherits its tasks.
func (c *change) succeed(old *member, id string) (*member, error) {
	if err := c.static.CheckReleased(old.instanceID(), old.epoch); err != nil {
		return nil, err
	}
	if _, taken := c.members[id]; taken {
		return nil, membership.Invalid("the member id is in use with a different instance id")
	}
	next := old.with(func(next *member) { next.id, next.epoch, next.previousEpoch = id, 0, 0 })
	target := c.target[old.id]
	c.removeMember(old.id)
	c.setMember(next)
	c.setTarget(id, target)
	c.setCurrent(next)
	return next, nil
}

// checkOwned returns an error if a member reports a task that is not in the layout, unless the task is still assigned
// to the member or being revoked from it. It checks nothing while the layout is not ready.
func checkOwned(m *member, owned tasks, l *layout) error {
	if !l.Ready() {
		return nil
	}
	for r := range owned {
		if (r.Partition < 0 || r.Partition >= l.Tasks[r.Subtopology]) && !m.holds(r.Task) {
			return membership.Invalid(fmt.Sprintf("the topology has no task %d in subtopology %q", r.Partition, r.Subtopology))
		}
	}
	return nil
}

// updateMember stores changed metadata, and reports whether the change calls for a new assignment.
func (c *change) updateMember(before *member, h Heartbeat) (after *member, rebalance bool) {
	after = before.with(func(next *member) { next.update(h) })
	_, known := c.members[after.id]
	if known && after.sameMetadata(before) {
		return before, false
	}
	c.setMember(after)
	if known && h.request.MemberEpoch == membership.JoinEpoch && after.metadata.ProcessID != before.metadata.ProcessID {
		// The member has moved to another process, whose other threads may hold the same tasks. It must acquire its tasks
		// again.
		after = after.with(func(next *member) { next.state, next.assigned, next.revoking = unreleased, nil, nil })
		c.setCurrent(after)
	}
	return after, !known || after.instanceID() == "" || !after.samePlace(before)
}

func (c *change) noteProgress(memberID string, reported progress) {
	if reported.offsets == nil && reported.endOffsets == nil {
		return
	}
	if reported.offsets == nil {
		reported.offsets = c.progress[memberID].offsets
	}
	if reported.endOffsets == nil {
		reported.endOffsets = c.progress[memberID].endOffsets
	}
	membership.Put(&c.Change, c.progress, memberID, reported)
}

func (c *change) noteShutdown(h Heartbeat) {
	if next := c.metadata; h.request.ShutdownApplication && next.ShutdownRequestedBy == "" {
		next.ShutdownRequestedBy = h.request.MemberID
		c.setMetadata(next)
	}
}

// leave removes a member. A static member that will come back keeps its tasks until its session ends.
func (c *change) leave(h Heartbeat) (*Response, error) {
	m, err := c.sender(h)
	if err != nil {
		return nil, err
	}
	c.noteShutdown(h)
	if h.request.MemberEpoch == membership.StaticLeaveEpoch {
		c.setCurrent(m.with(func(next *member) { next.epoch, next.revoking = membership.StaticLeaveEpoch, nil }))
	} else {
		c.fence(m)
	}
	response := NewResponse()
	response.MemberID, response.MemberEpoch = m.id, h.request.MemberEpoch
	return response, nil
}

// fence removes members and increments the group epoch. If the group becomes empty, it also clears a shutdown request
// and advances the assignment epoch.
func (c *change) fence(members ...*member) {
	for _, m := range members {
		c.removeMember(m.id)
	}
	next := c.metadata
	next.Epoch++
	if len(c.members) > 0 {
		c.setMetadata(next)
		return
	}
	next.ShutdownRequestedBy = ""
	c.setMetadata(next)
	c.setAssigned()
}
