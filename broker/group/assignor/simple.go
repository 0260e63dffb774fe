package assignor

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// SimpleName is the name of the assignor of share groups.
const SimpleName = "simple"

// Simple assigns the partitions of a share group. It first uses Uniform to give each partition one member. Each member
// left without a partition then shares one of the least shared partitions, preferably its previous one.
func Simple(group Group) map[string]Assignment {
	members := slices.SortedFunc(slices.Values(group.Members), compareMembers)
	target := Uniform(Group{Members: soleOwners(members), Topics: group.Topics})
	spare := slices.DeleteFunc(members, func(m Member) bool { return len(target[m.ID]) > 0 })
	sharers, placed := map[kafka.TopicIDPartition]int{}, map[string]kafka.TopicIDPartition{}
	for _, m := range spare {
		for _, topic := range m.Topics {
			if had := m.Current[topic]; len(had) > 0 && had[0] < group.Topics[topic] {
				placed[m.ID] = kafka.TopicIDPartition{ID: topic, Partition: had[0]}
				sharers[placed[m.ID]]++
				break
			}
		}
	}
	// Place the members without a previous partition first: that may even out the load without moving anyone.
	for _, moving := range []bool{false, true} {
		for _, m := range spare {
			at, isPlaced := placed[m.ID]
			if isPlaced != moving {
				continue
			}
			if best, exists := leastShared(m, group.Topics, sharers); exists && (!moving || sharers[at] > sharers[best]+1) {
				placed[m.ID] = best
				if moving {
					sharers[at]--
				}
				sharers[best]++
			}
		}
	}
	for id, at := range placed {
		target[id] = Assignment{at.ID: {at.Partition}}
	}
	return target
}

// soleOwners returns a copy of members in which each shared partition remains only in the Current assignment of the
// first member that holds it.
func soleOwners(members []Member) []Member {
	owners, taken := slices.Clone(members), map[kafka.TopicIDPartition]bool{}
	for i, m := range members {
		owners[i].Current = Assignment{}
		for _, topic := range m.Topics {
			for _, partition := range m.Current[topic] {
				if tp := (kafka.TopicIDPartition{ID: topic, Partition: partition}); !taken[tp] {
					taken[tp], owners[i].Current[topic] = true, append(owners[i].Current[topic], partition)
				}
			}
		}
	}
	return owners
}

func leastShared(m Member, topics map[kafka.TopicID]int32, sharers map[kafka.TopicIDPartition]int) (
	best kafka.TopicIDPartition, exists bool,
) {
	for _, topic := range m.Topics {
		for partition := range topics[topic] {
			if tp := (kafka.TopicIDPartition{ID: topic, Partition: partition}); !exists || sharers[tp] < sharers[best] {
				best, exists = tp, true
			}
		}
	}
	return best, exists
}
