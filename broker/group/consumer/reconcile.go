package consumer

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/assignor"
	"github.com/firnlog/firn/internal/kafka"
)

// owned is the set of partitions that a member reports as owned, or nil if it does not report them.
type owned map[kafka.TopicIDPartition]struct{}

func ownedOf(topics []kmsg.ConsumerGroupHeartbeatRequestTopic) owned {
	if topics == nil {
		return nil
	}
	o := owned{}
	for _, topic := range topics {
		for _, partition := range topic.Partitions {
			o[kafka.TopicIDPartition{ID: topic.TopicID, Partition: partition}] = struct{}{}
		}
	}
	return o
}

// within reports whether o is a subset of p.
func (o owned) within(p partitions) bool {
	for tp := range o {
		if !p.has(tp.ID, tp.Partition) {
			return false
		}
	}
	return true
}

// anyOf reports whether the member may still own any partition in p. If o is nil, the member has not reported its
// partitions, and is assumed to own all of p.
func (o owned) anyOf(p partitions) bool {
	if o == nil {
		return len(p) > 0
	}
	for tp := range o {
		if p.has(tp.ID, tp.Partition) {
			return true
		}
	}
	return false
}

// reconcile moves a member as far towards its target assignment as is currently safe, and returns its new state. The
// has argument is the set of partitions that the member reports as owned. subscribed is true if its subscription has
// changed; the partitions of unsubscribed topics are then revoked without waiting for a new target.
func (c *change) reconcile(m *member, has owned, subscribed bool) *member {
	if m.reconciledTo(c.targetEpoch) && !subscribed {
		return m
	}
	next := c.next(m, has, subscribed)
	if _, known := c.members[m.id]; known && next.isAt(m) {
		return next
	}
	c.setCurrent(next)
	c.Then(func() { c.expectRevocation(next) })
	return next
}

// next returns a member's next state, given the partitions that it reports.
func (c *change) next(m *member, has owned, subscribed bool) *member {
	topics := c.subscribedTopics(m)
	switch {
	case m.reconciledTo(c.targetEpoch), m.state == unrevoked && has.anyOf(m.revoking):
		// The member is reconciled, or is still revoking. Only a subscription change can make it revoke more.
		if subscribed {
			return dropUnsubscribed(m, has, topics)
		}
		return m
	}
	return c.approach(m, has, topics)
}

// dropUnsubscribed revokes the partitions of topics that a member no longer subscribes to.
func dropUnsubscribed(m *member, has owned, subscribed map[kafka.TopicID]bool) *member {
	keeps, revoking := partitions{}, partitions{}
	for topic, numbers := range m.assigned {
		for partition, epoch := range numbers {
			if subscribed[topic] {
				keeps.add(topic, partition, epoch)
			} else {
				revoking.add(topic, partition, epoch)
			}
		}
	}
	if len(revoking) == 0 {
		return m
	}
	for topic, numbers := range m.revoking {
		for partition, epoch := range numbers {
			revoking.add(topic, partition, epoch)
		}
	}
	return m.with(func(next *member) {
		next.assigned = keeps
		if has.anyOf(revoking) {
			next.state, next.revoking = unrevoked, revoking
		}
	})
}

// approach returns the member's next state on the way to its target assignment. The member first revokes partitions, in
// its old epoch. It then enters the target epoch, receives the target partitions that are free, and waits for the rest
// to be released.
func (c *change) approach(m *member, has owned, subscribed map[kafka.TopicID]bool) *member {
	target := c.target[m.id]
	keeps, revoking := partitions{}, partitions{}
	for topic, numbers := range m.assigned {
		for partition, epoch := range numbers {
			if subscribed[topic] && contains(target, topic, partition) {
				keeps.add(topic, partition, epoch)
			} else {
				revoking.add(topic, partition, epoch)
			}
		}
	}
	if has.anyOf(revoking) {
		return m.with(func(next *member) {
			next.state = unrevoked
			next.assigned, next.revoking = keeps, revoking
		})
	}
	state := stable
	for topic, numbers := range target {
		for _, partition := range numbers {
			switch {
			case !subscribed[topic] || keeps.has(topic, partition):
			case c.isFree(m, topic, partition):
				keeps.add(topic, partition, c.targetEpoch)
			default:
				state = unreleased
			}
		}
	}
	return m.with(func(next *member) {
		next.state, next.assigned, next.revoking = state, keeps, nil
		if next.epoch != c.targetEpoch { // remember the previous epoch, in case the response is lost
			next.epoch, next.previousEpoch = c.targetEpoch, m.epoch
		}
	})
}

// isFree reports whether no member other than m owns a partition. A partition that m itself is revoking counts as free.
func (g *Group) isFree(m *member, topic kafka.TopicID, partition int32) bool {
	owner, taken := g.owners[kafka.TopicIDPartition{ID: topic, Partition: partition}]
	return !taken || owner == m.id
}

func contains(a assignor.Assignment, topic kafka.TopicID, partition int32) bool {
	for _, one := range a[topic] {
		if one == partition {
			return true
		}
	}
	return false
}

// subscribedTopics returns the ids of the existing topics that a member subscribes to.
func (g *Group) subscribedTopics(m *member) map[kafka.TopicID]bool {
	topics, subscribed := g.topics(), map[kafka.TopicID]bool{}
	for _, name := range g.namesOf(m) {
		if topic, ok := topics.Named(name); ok {
			subscribed[topic.ID] = true
		}
	}
	return subscribed
}

// namesOf returns the topics that a member subscribes to, by name or by regular expression. The result may contain
// duplicates.
func (g *Group) namesOf(m *member) []string {
	e, ok := g.expressions[m.regex()]
	switch {
	case !ok:
		return m.subscription.Topics
	case len(m.subscription.Topics) == 0:
		return e.topics
	}
	return append(append([]string{}, m.subscription.Topics...), e.topics...)
}
