package streams

import (
	"time"

	"github.com/firnlog/firn/broker/group/membership"
	"github.com/firnlog/firn/broker/group/records"
)

// change is the effect of one event on a group. Its methods modify the group and write the matching records.
type change struct {
	*Group
	membership.Change
}

func (g *Group) begin(now time.Time) *change { return &change{g, membership.Change{Now: now}} }

func (c *change) write(kind records.Kind, memberID string, value []byte) {
	c.Write(records.Key{Kind: kind, Group: c.id, Member: memberID}, value)
}

func (c *change) setMetadata(value records.StreamsMetadataValue) {
	membership.Set(&c.Change, &c.metadata, value)
	c.write(records.StreamsMetadata, "", value.Append(nil))
}

// replace stores next as the member with the given id, or removes that member if next is nil. It writes no record.
func (c *change) replace(id string, next *member) {
	before := c.members[id]
	c.index(before, next)
	c.OnRollBack(func() { c.index(next, before) })
}

// setMember stores a member's metadata.
func (c *change) setMember(m *member) {
	c.replace(m.id, m)
	c.write(records.StreamsMember, m.id, m.metadata.Append(nil))
}

// setCurrent stores a member's epoch and tasks.
func (c *change) setCurrent(m *member) {
	c.replace(m.id, m)
	value := records.StreamsCurrentMemberValue{
		Epoch: m.epoch, PreviousEpoch: m.previousEpoch, State: int8(m.state),
		Assigned: m.assigned.stored(true), PendingRevocation: m.revoking.stored(true),
	}
	c.write(records.StreamsCurrentMember, m.id, value.Append(nil))
	c.Then(func() { c.expectRevocation(m, c.Now) })
}

func (c *change) removeMember(id string) {
	for _, kind := range []records.Kind{records.StreamsCurrentMember, records.StreamsTargetMember, records.StreamsMember} {
		c.write(kind, id, nil)
	}
	membership.Remove(&c.Change, c.target, id)
	membership.Remove(&c.Change, c.progress, id)
	c.replace(id, nil)
	c.Then(func() { c.timers.Forget(id) })
}

func (c *change) setTarget(memberID string, target tasks) {
	membership.Put(&c.Change, c.target, memberID, target)
	value := records.StreamsTargetMemberValue{Tasks: target.stored(false)}
	c.write(records.StreamsTargetMember, memberID, value.Append(nil))
}

// setAssigned advances the assignment epoch to the group epoch, and stores it with the current time.
func (c *change) setAssigned() {
	value := records.ConsumerTargetValue{Epoch: c.metadata.Epoch, TimestampMs: c.Now.UnixMilli()}
	membership.Set(&c.Change, &c.assignment, value)
	c.write(records.StreamsTarget, "", value.Append(nil))
}
