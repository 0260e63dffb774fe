package share

import (
	"cmp"
	"maps"
	"slices"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
)

// maxBatchBytes is the size at which Store starts a new batch of state records. It is well below the default
// max.message.bytes.
const maxBatchBytes = 256 << 10

// Updates maps share partitions to their new states. A nil state deletes the stored one.
type Updates map[kafka.TopicIDPartition]*sharestate.State

// StateRecord returns the record that stores a share partition's state, or a tombstone if state is nil.
func StateRecord(group string, tp kafka.TopicIDPartition, state *sharestate.State) coordinator.Record {
	key := records.Key{Kind: records.ShareState, Group: group, TopicID: tp.ID, Partition: tp.Partition}
	if state == nil {
		return coordinator.Record{Key: key.Encode()}
	}
	return coordinator.Record{Key: key.Encode(), Value: state.Append(nil)}
}

// State returns the latest state of a share partition, and whether it has one. The state's record may not be committed
// yet.
func (g *Group) State(tp kafka.TopicIDPartition) (sharestate.State, bool) {
	state, found := g.states[tp]
	return state, found
}

// Store returns the steps that write updates, one for each record batch. One step is enough unless there are thousands
// of partitions. The highest partition of a topic is stored first and deleted last, so that after an interruption
// initialize does not mistake a partition without a state for a newly added one.
func (g *Group) Store(updates Updates) (steps []machine.Step) {
	rank := func(tp kafka.TopicIDPartition) int32 {
		if updates[tp] == nil {
			return tp.Partition
		}
		return -tp.Partition
	}
	rest := slices.SortedFunc(maps.Keys(updates), func(a, b kafka.TopicIDPartition) int {
		return cmp.Or(compareTopics(a.ID, b.ID), cmp.Compare(rank(a), rank(b)))
	})
	for len(rest) > 0 {
		var batch []coordinator.Record
		for size := 0; len(batch) < len(rest) && size < maxBatchBytes; {
			record := StateRecord(g.id, rest[len(batch)], updates[rest[len(batch)]])
			batch, size = append(batch, record), size+len(record.Key)+len(record.Value)
		}
		stored := rest[:len(batch)]
		rest, steps = rest[len(batch):], append(steps, machine.Step{Records: batch, Appended: func() {
			for _, tp := range stored {
				if state := updates[tp]; state != nil {
					g.states[tp] = *state
				} else {
					delete(g.states, tp)
					// Make Uninitialized check again: on a read replica, a topic can reappear with the same id within one group epoch.
					g.initialized = -1
				}
			}
		}})
	}
	return steps
}

// Uninitialized returns initial states for the subscribed partitions that have no state yet.
func (g *Group) Uninitialized(stateEpoch int32) Updates {
	if g.initialized == g.metadata.Epoch {
		return nil
	}
	updates := Updates{}
	for _, topic := range g.subscribed(g.cluster.Topics()) {
		g.initialize(updates, topic, stateEpoch)
	}
	if len(updates) == 0 {
		g.initialized = g.metadata.Epoch
	}
	return updates
}

// initialize adds an initial state to updates for each partition of topic that has none. Its start offset is undecided,
// unless the partition was added after the group began to consume the topic. Such a partition starts at 0, because
// share.auto.offset.reset=latest would skip its first records (KAFKA-20742).
func (g *Group) initialize(updates Updates, topic consumer.Topic, stateEpoch int32) {
	highest := int32(-1)
	var missing []kafka.TopicIDPartition
	for partition := range topic.Partitions {
		tp := kafka.TopicIDPartition{ID: topic.ID, Partition: partition}
		if _, found := g.states[tp]; found {
			highest = partition
		} else {
			missing = append(missing, tp)
		}
	}
	for _, tp := range missing {
		updates[tp] = &sharestate.State{Epoch: stateEpoch, LeaderEpoch: kafka.NoLeaderEpoch}
		if highest < 0 || tp.Partition < highest {
			updates[tp].Start = sharestate.Undecided
		}
	}
}

// Reset returns the updates that replace the states of the given partitions. Each gets a new state epoch, which fences
// writes based on the old state. The updates also initialize any partitions of the same topics that have no state.
func (g *Group) Reset(partitions []sharestate.Partition, stateEpoch int32) Updates {
	updates, seen := Updates{}, map[kafka.TopicID]bool{}
	for _, p := range partitions {
		if topic, exists := g.cluster.Topics().WithID(p.ID); exists && !seen[p.ID] {
			seen[p.ID] = true
			g.initialize(updates, topic, stateEpoch)
		}
		// stateEpoch derives from the journal's end offset, so it can repeat after the journal has lost records.
		p.Epoch = stateEpoch
		if g.states[p.TopicIDPartition].Epoch == stateEpoch {
			p.Epoch ^= 1
		}
		updates[p.TopicIDPartition] = &p.State
	}
	return updates
}

// Deletions returns the updates that delete the states of the matching topics.
func (g *Group) Deletions(matches func(kafka.TopicID) bool) Updates {
	updates := Updates{}
	for tp := range g.states {
		if matches(tp.ID) {
			updates[tp] = nil
		}
	}
	return updates
}
