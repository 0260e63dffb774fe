package group

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/share"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
)

// followsSource reports whether a link may still set the start offset of a share partition's state. That is the case
// until the state is opened or reset in this cluster.
func (p LinkedPartition) followsSource(state sharestate.State) bool {
	return state.LeaderEpoch == sharestate.Copied ||
		p.Linked && state.LeaderEpoch == kafka.NoLeaderEpoch && state.Start == sharestate.Undecided
}

// openState opens a share partition's state for the partition's leader. If the start offset must first be read from a
// link's source, it adds the topic to lookup and returns a retriable error. Waiting instead would delay the requests of
// other groups on the same inter-broker connection.
func (t turn) openState(state sharestate.State, tp kafka.TopicIDPartition, epoch kafka.LeaderEpoch, log sharestate.Log,
	lookup *Lookup,
) (sharestate.State, error) {
	c := t.coordinator
	topic, _ := c.options.Cluster.Topics().WithID(tp.ID)
	switch p := c.linked(topic.Name, tp.Partition); {
	case p.followsSource(state) && topic.Name != "" && c.follows(t.slot.id, topic.Name):
		lookup.Topics, lookup.HasCopy = append(lookup.Topics, topic.Name), lookup.HasCopy || state.Start >= 0
		return state, fmt.Errorf("the start offset is being read at the link's source: %w", kafka.CoordinatorLoadInProgress)
	case !p.Linked:
		return p.cutState(state).Open(epoch, log)
	case len(state.Lineage) == 0 && state.End() > log.End:
		return state, fmt.Errorf("the link has not reached offset %d yet: %w", state.End(), kafka.CoordinatorLoadInProgress)
	}
	return state.Open(epoch, log)
}

// claimStarts reads a share group's start offsets at the source in the background, and stores them as final: the link
// no longer updates them. After a failure, the partition leader's next request tries again.
func (t turn) claimStarts(lookup Lookup) {
	if len(lookup.Topics) == 0 {
		return
	}
	slices.Sort(lookup.Topics)
	lookup.Topics = slices.Compact(lookup.Topics)
	copying := Copy{t.coordinator, t.shard, t.slot.id, t.shard.End(), lookup.Topics}
	t.coordinator.options.Links.LookUp(lookup, func(ctx context.Context, starts []SourceOffset, err error) {
		if err == nil {
			_ = copying.StoreStarts(ctx, starts)
		}
	})
}

// StoreStarts stores a share group's start offsets that were read from the link's source, for the partitions that the
// group has not yet used in this cluster. It creates the group if necessary.
func (c Copy) StoreStarts(ctx context.Context, starts []SourceOffset) error {
	return c.coordinator.step(ctx, c.shard, c.group, func(r *registry, s *slot) error {
		group, isShare := s.group.(*share.Group)
		if s.group == nil {
			group = c.coordinator.newShareGroup(c.group)
		} else if !isShare {
			return nil // a group of another type has this name
		}
		rest, removed, err := c.removeDeletedShare(r, s, starts)
		if removed || err != nil {
			return err
		}
		updates := share.Updates{}
		for topic, starts := range c.byTopic(rest) {
			maps.Copy(updates, c.planStarts(group, topic, starts, r.stateEpoch()))
		}
		steps := group.Store(updates)
		if s.group == nil && len(steps) > 0 {
			steps = slices.Insert(steps, 0, machine.Step{Records: []coordinator.Record{group.Record()}, Successor: group})
		}
		return r.appendSteps(s, steps...)
	})
}

func (c Copy) planStarts(group *share.Group, name string, starts []SourceOffset, stateEpoch int32) share.Updates {
	topic, _ := c.coordinator.options.Cluster.Topics().Named(name)
	updates, atSource, mark := share.Updates{}, map[kafka.TopicIDPartition]SourceOffset{}, sharestate.Copied
	for _, one := range starts {
		atSource[kafka.TopicIDPartition{ID: one.TopicID, Partition: one.Partition}] = one
	}
	if _, awaited := slices.BinarySearch(c.claim, name); awaited {
		mark = sharestate.Claimed
	}
	_, started := group.State(kafka.TopicIDPartition{ID: topic.ID})
	for partition := range topic.Partitions {
		tp, p := kafka.TopicIDPartition{ID: topic.ID, Partition: partition}, c.coordinator.linked(name, partition)
		before, found := group.State(tp)
		if found && !p.followsSource(before) || !found && !p.Linked {
			continue
		}
		// If the group has no state in this topic yet, the start offset is undecided. Otherwise a partition without a state
		// was added to the topic later, and starts at 0.
		if !found && !started {
			before.Start = sharestate.Undecided
		}
		next := sharestate.State{Epoch: stateEpoch, LeaderEpoch: mark, Start: before.Start}
		if start, known := atSource[tp]; known {
			next.Start = p.limit(c.group, start.startAfter(before.Start))
		}
		if next.Start != before.Start || mark != before.LeaderEpoch {
			updates[tp] = &next
		}
	}
	return updates
}

// startAfter returns the share start offset to store: sharestate.Undecided if the source has deleted it, and otherwise
// o.Offset. If o.Safe is set, the result is capped at the higher of o.Safe.Offset and stored, the start offset that was
// copied before.
func (o SourceOffset) startAfter(stored int64) int64 {
	switch {
	case o.Deleted:
		return sharestate.Undecided
	case o.Safe != nil:
		return min(max(stored, o.Safe.Offset), o.Offset)
	}
	return o.Offset
}
