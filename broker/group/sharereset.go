package group

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/broker/group/share"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
)

// emptyShareGroup is like shareGroup, but fails if the group has members, because their progress would overwrite the
// caller's change to the share partition states.
func (t turn) emptyShareGroup(create bool) (*share.Group, error) {
	group, err := t.shareGroup(create)
	if err == nil && !group.Summary().Empty {
		err = fmt.Errorf("share group %q has active members, stop them first: %w", t.slot.id, kafka.NonEmptyGroup)
	}
	return group, err
}

// ResetShareStates replaces states of a share group without members, and creates the group if necessary. The response
// is an AlterShareGroupOffsetsResponse without topics.
func (c *Coordinator) ResetShareStates(id string, partitions []sharestate.Partition) *PendingResponse {
	reject := func(err error) kmsg.Response {
		return &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: int16(errorCode(err)), ErrorMessage: problem(err)}
	}
	return c.serveShare(id, reject, func(t turn) (kmsg.Response, error) {
		group, err := t.emptyShareGroup(true)
		if err != nil {
			return nil, err
		}
		steps := group.Store(group.Reset(partitions, t.stateEpoch()))
		if t.slot.group == nil && len(steps) > 0 {
			steps = slices.Insert(steps, 0, machine.Step{Records: []coordinator.Record{group.Record()}, Successor: group})
		}
		return &kmsg.AlterShareGroupOffsetsResponse{}, t.appendSteps(t.slot, steps...)
	})
}

// DeleteShareStates deletes an empty share group's states in the given topics, except those whose ErrorCode is already
// set. The response is a DeleteShareGroupOffsetsResponse with the topics.
func (c *Coordinator) DeleteShareStates(id string, topics []kmsg.DeleteShareGroupOffsetsResponseTopic,
) *PendingResponse {
	reject := func(err error) kmsg.Response {
		return &kmsg.DeleteShareGroupOffsetsResponse{ErrorCode: int16(errorCode(err)), ErrorMessage: problem(err)}
	}
	return c.serveShare(id, reject, func(t turn) (kmsg.Response, error) {
		if _, err := t.emptyShareGroup(false); err != nil {
			return nil, err
		}
		wanted, stored := map[kafka.TopicID]bool{}, map[kafka.TopicID]bool{}
		for _, topic := range topics {
			wanted[topic.TopicID] = topic.ErrorCode == 0
		}
		err := t.deleteShareStates(t.slot, func(topic kafka.TopicID) bool {
			stored[topic] = true
			return wanted[topic]
		})
		for i := range topics {
			if topic := &topics[i]; topic.ErrorCode == 0 && !stored[topic.TopicID] {
				topic.ErrorCode = int16(kafka.UnknownTopicOrPartition)
				topic.ErrorMessage = new("the group has no offsets in this topic")
			}
		}
		return &kmsg.DeleteShareGroupOffsetsResponse{Topics: topics}, err
	})
}

// deleteShareStates deletes the states of the matching topics. It does nothing for other types of groups.
func (r *registry) deleteShareStates(s *slot, matches func(kafka.TopicID) bool) error {
	group, ok := s.group.(*share.Group)
	if !ok {
		return nil
	}
	return r.appendSteps(s, group.Store(group.Deletions(matches))...)
}

// sweepShareStates deletes the share partition states of topics whose deletion can no longer be undone. Until then the
// states can stay: their keys have the topic id, so a new topic of the same name does not overwrite them.
func (c *Coordinator) sweepShareStates(shard *coordinator.Shard) {
	gone := func(topic kafka.TopicID) bool {
		_, exists := c.options.Cluster.Topics().WithID(topic)
		return !exists && !c.keeps(&Committed{TopicID: topic})
	}
	groups := map[string]bool{}
	err := c.eachShareState(shard, records.Prefix(records.ShareState), func(one Committed) {
		if gone(one.TopicID) {
			groups[one.Group] = true
		}
	})
	if err != nil {
		c.options.Logger.Error("failed to delete the share group state of deleted topics",
			"partition", shard.Partition(), "err", err)
	}
	for _, id := range slices.Sorted(maps.Keys(groups)) {
		c.visit(shard, id, func(r *registry, s *slot) error { return r.deleteShareStates(s, gone) })
	}
}
