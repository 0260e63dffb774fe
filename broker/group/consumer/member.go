package consumer

import (
	"bytes"
	"maps"
	"slices"

	"github.com/firnlog/firn/broker/group/assignor"
	"github.com/firnlog/firn/broker/group/membership"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
)

// memberState is a member's reconciliation state. The numeric values are persisted in records.
type memberState int8

const (
	stable     memberState = 0 // the member has the target assignment of its epoch
	unrevoked  memberState = 1 // the member has not yet confirmed a revocation
	unreleased memberState = 2 // the member waits for partitions that other members still own
)

// partitions maps a topic id and partition number to the epoch in which the partition was assigned to a member.
type partitions map[kafka.TopicID]map[int32]int32

// member is an immutable member state. Each change makes a copy.
type member struct {
	id            string
	subscription  records.ConsumerMemberValue
	epoch         int32
	previousEpoch int32
	state         memberState
	assigned      partitions // the current assignment
	revoking      partitions // pending revocation
}

func newMember(id string) *member {
	return &member{id: id, subscription: records.ConsumerMemberValue{Regex: new(string), RebalanceTimeoutMs: -1}}
}

// with returns a shallow copy of m, after applying change to the copy.
func (m *member) with(change func(next *member)) *member {
	next := *m
	change(&next)
	return &next
}

// classic reports whether the member speaks the classic protocol.
func (m *member) classic() bool { return m.subscription.Classic != nil }

// regex returns the member's subscribed regular expression, or "" if it has none.
func (m *member) regex() string {
	if m.subscription.Regex == nil {
		return ""
	}
	return *m.subscription.Regex
}

// instanceID returns a static member's instance id, or "" for a dynamic member.
func (m *member) instanceID() string {
	if m.subscription.InstanceID == nil {
		return ""
	}
	return *m.subscription.InstanceID
}

func (m *member) reconciledTo(epoch int32) bool { return m.state == stable && m.epoch == epoch }

// subscribesAs reports whether two members have equal subscription records.
func (m *member) subscribesAs(other *member) bool {
	return bytes.Equal(m.subscription.Append(nil), other.subscription.Append(nil))
}

// isAt reports whether two members have equal current assignment records.
func (m *member) isAt(other *member) bool {
	return m.epoch == other.epoch && m.previousEpoch == other.previousEpoch && m.state == other.state &&
		m.assigned.equal(other.assigned) && m.revoking.equal(other.revoking)
}

// member returns a member, or UNKNOWN_MEMBER_ID.
func (g *Group) member(id string) (*member, error) { return membership.Find(g.id, g.members, id) }

// staticMember returns the member with the given instance id, or nil if there is none.
func (g *Group) staticMember(instanceID string) *member {
	if id, ok := g.static[instanceID]; ok {
		return g.members[id]
	}
	return nil
}

func (p partitions) equal(other partitions) bool {
	return maps.EqualFunc(p, other, maps.Equal)
}

// add adds a partition with the epoch in which it was assigned.
func (p partitions) add(topic kafka.TopicID, partition, epoch int32) {
	if p[topic] == nil {
		p[topic] = map[int32]int32{}
	}
	p[topic][partition] = epoch
}

// has reports whether p contains a partition.
func (p partitions) has(topic kafka.TopicID, partition int32) bool {
	_, ok := p[topic][partition]
	return ok
}

// list returns the partitions in record form, sorted so that the encoding is deterministic.
func (p partitions) list() []records.TopicPartitions {
	list := make([]records.TopicPartitions, 0, len(p))
	for _, topic := range sortedTopics(p) {
		one := records.TopicPartitions{TopicID: topic, Partitions: slices.Sorted(maps.Keys(p[topic]))}
		for _, partition := range one.Partitions {
			one.Epochs = append(one.Epochs, p[topic][partition])
		}
		list = append(list, one)
	}
	return list
}

// parsePartitions converts partitions from their record form. Older records have no assignment epochs, so their
// partitions get memberEpoch.
func parsePartitions(list []records.TopicPartitions, memberEpoch int32) partitions {
	p := partitions{}
	for _, one := range list {
		for i, partition := range one.Partitions {
			epoch := memberEpoch
			if i < len(one.Epochs) {
				epoch = one.Epochs[i]
			}
			p.add(one.TopicID, partition, epoch)
		}
	}
	return p
}

// targetList returns a target assignment in record form.
func targetList(a assignor.Assignment) []records.TopicPartitions {
	list := make([]records.TopicPartitions, 0, len(a))
	for _, topic := range sortedTopics(a) {
		list = append(list, records.TopicPartitions{TopicID: topic, Partitions: a[topic]})
	}
	return list
}

func parseTarget(list []records.TopicPartitions) assignor.Assignment {
	a := assignor.Assignment{}
	for _, one := range list {
		a[one.TopicID] = slices.Sorted(slices.Values(one.Partitions))
	}
	return a
}

func sortedTopics[V any](byTopic map[kafka.TopicID]V) []kafka.TopicID {
	return slices.SortedFunc(maps.Keys(byTopic), func(a, b kafka.TopicID) int { return slices.Compare(a[:], b[:]) })
}
