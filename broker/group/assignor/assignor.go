package assignor

import (
	"cmp"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// The assignor names, as in group.remote.assignor and group.consumer.assignors.
const (
	UniformName = "uniform"
	RangeName   = "range"
)

// Func computes the assignment of each member, by member id. Every partition of a subscribed topic goes to exactly one
// of its subscribers. Members without partitions get an empty assignment.
type Func func(Group) map[string]Assignment

// Named returns the consumer group assignor with the given name, or false if there is none.
func Named(name string) (Func, bool) {
	switch name {
	case UniformName:
		return Uniform, true
	case RangeName:
		return Range, true
	}
	return nil, false
}

// Assignment maps each topic to its assigned partitions, in ascending order. Topics without assigned partitions have no
// entry.
type Assignment map[kafka.TopicID][]int32

// Group is the input of an assignor.
type Group struct {
	Members []Member // in any order
	// Topics holds the partition count of each subscribed topic.
	Topics map[kafka.TopicID]int32
}

// Member describes a group member to an assignor.
type Member struct {
	ID         string
	InstanceID string // set for a static member; empty otherwise
	// Topics are the subscribed topics in any order, each once. Topics that are not in Group.Topics are ignored.
	Topics []kafka.TopicID
	// Current is the member's previous target assignment, which a sticky assignor preserves where possible.
	Current Assignment
}

// Equal reports whether two assignments hold the same partitions.
func (a Assignment) Equal(b Assignment) bool {
	if len(a) != len(b) {
		return false
	}
	for topic, partitions := range a {
		if !slices.Equal(partitions, b[topic]) {
			return false
		}
	}
	return true
}

// Size returns the total number of assigned partitions.
func (a Assignment) Size() int {
	size := 0
	for _, partitions := range a {
		size += len(partitions)
	}
	return size
}

func compareTopics(a, b kafka.TopicID) int { return slices.Compare(a[:], b[:]) }

func compareMembers(a, b Member) int { return cmp.Compare(a.ID, b.ID) }

// subscribers returns, for each existing topic, the indexes of the members that subscribe to it.
func subscribers(members []Member, topics map[kafka.TopicID]int32) map[kafka.TopicID][]int {
	byTopic := make(map[kafka.TopicID][]int, len(topics))
	for i := range members {
		for _, topic := range members[i].Topics {
			if _, exists := topics[topic]; exists {
				byTopic[topic] = append(byTopic[topic], i)
			}
		}
	}
	return byTopic
}
