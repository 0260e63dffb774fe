package consumer

import (
	"time"

	"github.com/firnlog/firn/broker/group/assignor"
	"github.com/firnlog/firn/broker/group/membership"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
)

// change applies one event to a group. It collects the resulting records and replies, and can roll back its
// modifications.
type change struct {
	*Group
	membership.Change
}

func (g *Group) begin(now time.Time) *change { return &change{g, membership.Change{Now: now}} }

// key returns the key of one of the group's records.
func (g *Group) key(kind records.Kind) records.Key { return records.Key{Kind: kind, Group: g.id} }

func (g *Group) memberKey(kind records.Kind, memberID string) records.Key {
	key := g.key(kind)
	key.Member = memberID
	return key
}

func (g *Group) regexKey(regex string) records.Key {
	key := g.key(records.ConsumerRegularExpression)
	key.Regex = regex
	return key
}

// setEpoch sets the group epoch and the hash of the subscribed topics' metadata, and writes their record.
func (c *change) setEpoch(epoch int32, hash int64) {
	membership.Set(&c.Change, &c.epoch, epoch)
	membership.Set(&c.Change, &c.metadataHash, hash)
	value := records.ConsumerMetadataValue{Epoch: epoch, MetadataHash: hash}
	c.Write(c.key(records.ConsumerMetadata), value.Append(nil))
}

// setSubscription records a new member or a changed subscription.
func (c *change) setSubscription(m *member) {
	c.replace(m)
	c.Write(c.memberKey(records.ConsumerMember, m.id), m.subscription.Append(nil))
}

// setCurrent records a member's current assignment and epoch.
func (c *change) setCurrent(m *member) {
	c.replace(m)
	value := records.ConsumerCurrentMemberValue{
		Epoch: m.epoch, PreviousEpoch: m.previousEpoch, State: int8(m.state),
		Assigned: m.assigned.list(), PendingRevocation: m.revoking.list(),
	}
	c.Write(c.memberKey(records.ConsumerCurrentMember, m.id), value.Append(nil))
}

func (c *change) replace(m *member) {
	before := c.members[m.id]
	c.index(before, m)
	c.OnRollBack(func() { c.index(m, before) })
}

// removeMember removes a member and its target assignment.
func (c *change) removeMember(m *member) {
	for _, kind := range []records.Kind{
		records.ConsumerCurrentMember, records.ConsumerTargetMember, records.ConsumerMember,
	} {
		c.Write(c.memberKey(kind, m.id), nil)
	}
	membership.Remove(&c.Change, c.target, m.id)
	before := c.members[m.id]
	c.index(before, nil)
	c.OnRollBack(func() { c.index(nil, before) })
	c.Then(func() { c.timers.Forget(m.id) })
}

// setTarget records a member's target assignment.
func (c *change) setTarget(memberID string, target assignor.Assignment) {
	membership.Put(&c.Change, c.target, memberID, target)
	value := records.ConsumerTargetMemberValue{Assigned: targetList(target)}
	c.Write(c.memberKey(records.ConsumerTargetMember, memberID), value.Append(nil))
}

// setTargetEpoch marks the target assignment as current for the group epoch. at is the time of its computation, in Unix
// milliseconds.
func (c *change) setTargetEpoch(at int64) {
	membership.Set(&c.Change, &c.targetEpoch, c.epoch)
	membership.Set(&c.Change, &c.targetAt, at)
	value := records.ConsumerTargetValue{Epoch: c.targetEpoch, TimestampMs: c.targetAt}
	c.Write(c.key(records.ConsumerTarget), value.Append(nil))
}

// setExpression stores the topics that a regular expression matches, and writes their record.
func (c *change) setExpression(regex string, e *expression) {
	membership.Put(&c.Change, c.expressions, regex, e)
	value := records.ConsumerRegularExpressionValue{Topics: e.topics, TimestampMs: c.Now.UnixMilli()}
	c.Write(c.regexKey(regex), value.Append(nil))
}

// forgetExpressions removes the regular expressions that nobody subscribes to any more.
func (c *change) forgetExpressions() {
	for _, regex := range sortedKeys(c.expressions) {
		if c.regexs[regex] == 0 {
			membership.Remove(&c.Change, c.expressions, regex)
			c.Write(c.regexKey(regex), nil)
		}
	}
}

// index replaces a member's old state (before) with its new state (next) in the member map and the derived indexes.
// before is nil for a new member, and next is nil for a removed one.
func (g *Group) index(before, next *member) {
	if before != nil {
		delete(g.members, before.id)
		g.static.Remove(before.instanceID(), before.id)
		g.count(before, -1)
		g.disown(before)
	}
	if next != nil {
		g.members[next.id] = next
		g.static.Add(next.instanceID(), next.id)
		g.count(next, 1)
		g.own(next)
	}
}

// count adjusts the subscriber counts of m's topics and regular expression. by is 1 to add the member, and -1 to remove
// it.
func (g *Group) count(m *member, by int) {
	for _, name := range m.subscription.Topics {
		membership.Count(g.names, name, by)
	}
	if regex := m.regex(); regex != "" {
		membership.Count(g.regexs, regex, by)
	}
}

func (g *Group) own(m *member) {
	for _, owned := range []partitions{m.assigned, m.revoking} {
		for topic, numbers := range owned {
			for partition := range numbers {
				g.owners[kafka.TopicIDPartition{ID: topic, Partition: partition}] = m.id
			}
		}
	}
}

func (g *Group) disown(m *member) {
	for _, owned := range []partitions{m.assigned, m.revoking} {
		for topic, numbers := range owned {
			for partition := range numbers {
				if tp := (kafka.TopicIDPartition{ID: topic, Partition: partition}); g.owners[tp] == m.id {
					delete(g.owners, tp)
				}
			}
		}
	}
}
