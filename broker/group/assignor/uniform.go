package assignor

import (
	"cmp"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// Uniform balances the members' partition counts, and avoids moving partitions. If all members subscribe to the same
// topics, their counts differ by at most one, and no member loses a partition that it could have kept. Otherwise, for
// at most maxRounds rounds, it moves partitions to subscribers that have at least two partitions fewer than the current
// owner.
func Uniform(group Group) map[string]Assignment {
	b := newBalance(group)
	alike := b.alike()
	if alike {
		b.shrinkToQuota()
	}
	b.handOut()
	if !alike {
		b.even()
	}
	return b.result()
}

// maxRounds limits the rebalancing passes that Uniform makes over all topics. One pass is enough if any two
// subscriptions are either identical or disjoint. With partly overlapping subscriptions, each pass improves the
// balance.
const maxRounds = 16

// balance is the working state of Uniform. Members are identified by their index, in id order.
type balance struct {
	members     []Member
	loads       []int // the number of partitions of each member
	topics      []kafka.TopicID
	owners      map[kafka.TopicID][]int // member index by partition; -1 if unassigned
	subscribers map[kafka.TopicID][]int
}

// newBalance returns a balance in which members keep those of their current partitions that still exist and that they
// still subscribe to.
func newBalance(group Group) *balance {
	b := &balance{
		members: slices.SortedFunc(slices.Values(group.Members), compareMembers),
		owners:  make(map[kafka.TopicID][]int, len(group.Topics)),
	}
	b.loads = make([]int, len(b.members))
	b.subscribers = subscribers(b.members, group.Topics)
	for topic := range b.subscribers {
		b.topics = append(b.topics, topic)
		b.owners[topic] = slices.Repeat([]int{-1}, int(group.Topics[topic]))
	}
	slices.SortFunc(b.topics, b.compareTopics)
	for topic, subscribed := range b.subscribers {
		for _, place := range subscribed {
			for _, partition := range b.members[place].Current[topic] {
				if owners := b.owners[topic]; int(partition) < len(owners) && owners[partition] < 0 {
					b.give(topic, int(partition), place)
				}
			}
		}
	}
	return b
}

// compareTopics sorts the most constrained topics first: most partitions per subscriber, then fewest subscribers.
func (b *balance) compareTopics(x, y kafka.TopicID) int {
	xs, ys := len(b.subscribers[x]), len(b.subscribers[y])
	return cmp.Or(
		cmp.Compare(len(b.owners[y])*xs, len(b.owners[x])*ys),
		cmp.Compare(xs, ys),
		compareTopics(x, y),
	)
}

func (b *balance) give(topic kafka.TopicID, partition, to int) {
	if from := b.owners[topic][partition]; from >= 0 {
		b.loads[from]--
	}
	b.owners[topic][partition] = to
	b.loads[to]++
}

// alike reports whether all members subscribe to all topics.
func (b *balance) alike() bool {
	for _, subscribed := range b.subscribers {
		if len(subscribed) != len(b.members) {
			return false
		}
	}
	return true
}

// shrinkToQuota unassigns each member's partitions beyond its equal share. If the total does not divide evenly, the
// first members above that share keep one extra partition each, which avoids needless moves.
func (b *balance) shrinkToQuota() {
	total := 0
	for _, owners := range b.owners {
		total += len(owners)
	}
	excess := make([]int, len(b.members))
	quota, extra := total/max(len(b.members), 1), total%max(len(b.members), 1)
	for place, load := range b.loads {
		if load > quota && extra > 0 {
			load, extra = load-1, extra-1
		}
		excess[place] = max(load-quota, 0)
	}
	// Take the last partitions of the last topics. The choice is arbitrary.
	for _, topic := range slices.Backward(b.topics) {
		for partition, owner := range slices.Backward(b.owners[topic]) {
			if owner >= 0 && excess[owner] > 0 {
				excess[owner]--
				b.loads[owner]--
				b.owners[topic][partition] = -1
			}
		}
	}
}

// handOut gives each unassigned partition to the least loaded subscriber.
func (b *balance) handOut() {
	for _, topic := range b.topics {
		waiting := byLoad{loads: b.loads, places: slices.Clone(b.subscribers[topic])}
		waiting.init()
		for partition, owner := range b.owners[topic] {
			if owner < 0 {
				b.give(topic, partition, waiting.first())
				waiting.fix()
			}
		}
	}
}

// even moves partitions from heavily loaded members to subscribers of the same topic that have at least two partitions
// fewer.
func (b *balance) even() {
	for range maxRounds {
		moved := false
		for _, topic := range b.topics {
			moved = b.evenTopic(topic) || moved
		}
		if !moved {
			return
		}
	}
}

func (b *balance) evenTopic(topic kafka.TopicID) bool {
	least := byLoad{loads: b.loads, places: slices.Clone(b.subscribers[topic])}
	moved := false
	for {
		least.init()
		to, partition := least.first(), b.heaviest(topic)
		if partition < 0 || b.loads[b.owners[topic][partition]] < b.loads[to]+2 {
			return moved
		}
		b.give(topic, partition, to)
		moved = true
	}
}

// heaviest finds the most loaded member that owns a partition of topic, and returns its last partition there, or -1.
func (b *balance) heaviest(topic kafka.TopicID) int {
	owners, found := b.owners[topic], -1
	for partition, owner := range owners {
		if found < 0 || b.loads[owner] >= b.loads[owners[found]] {
			found = partition
		}
	}
	return found
}

func (b *balance) result() map[string]Assignment {
	result := make(map[string]Assignment, len(b.members))
	for _, member := range b.members {
		result[member.ID] = Assignment{}
	}
	for topic, owners := range b.owners {
		for partition, owner := range owners {
			of := result[b.members[owner].ID]
			of[topic] = append(of[topic], int32(partition))
		}
	}
	return result
}

// byLoad is a min-heap of members by partition count, then by index.
type byLoad struct {
	loads  []int
	places []int
}

func (h byLoad) first() int { return h.places[0] }

func (h byLoad) init() {
	for i := len(h.places)/2 - 1; i >= 0; i-- {
		h.down(i)
	}
}

// fix restores the heap after the top member's load has grown.
func (h byLoad) fix() { h.down(0) }

func (h byLoad) down(i int) {
	for {
		child := 2*i + 1
		if child >= len(h.places) {
			return
		}
		if child+1 < len(h.places) && h.less(child+1, child) {
			child++
		}
		if !h.less(child, i) {
			return
		}
		h.places[i], h.places[child] = h.places[child], h.places[i]
		i = child
	}
}

func (h byLoad) less(i, j int) bool {
	a, b := h.places[i], h.places[j]
	return h.loads[a] < h.loads[b] || h.loads[a] == h.loads[b] && a < b
}
