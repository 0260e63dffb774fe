package group

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/share"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
)

// stateChanges collects the share partition state updates of one ReadShareGroupState or WriteShareGroupState request.
type stateChanges struct {
	group   *share.Group // nil if there is no such share group
	updates share.Updates
	missing kafka.Errno // the error for a partition without a state
}

func (t turn) stateChanges(missing kafka.Errno) stateChanges {
	group, _ := t.slot.group.(*share.Group)
	return stateChanges{group, share.Updates{}, missing}
}

// apply calls change on one partition's state, queues the result for storing, and returns it. An unchanged state is
// stored too, because a successful commit confirms that neither the partition leader nor this coordinator has been
// replaced.
func (c stateChanges) apply(tp kafka.TopicIDPartition, change func(sharestate.State) (sharestate.State, error)) (
	sharestate.State, error,
) {
	if c.group == nil {
		return sharestate.State{}, c.missing
	}
	before, found := c.group.State(tp)
	if !found {
		return before, c.missing
	}
	if pending := c.updates[tp]; pending != nil {
		before = *pending
	}
	after, err := change(before)
	if err == nil {
		c.updates[tp] = &after
	}
	return after, err
}

func (c stateChanges) store(t turn) error {
	if len(c.updates) == 0 {
		return nil
	}
	return t.appendSteps(t.slot, c.group.Store(c.updates)...)
}

// ReadShareState serves ReadShareGroupState, with which a partition's leader loads a share group's state
// (sharestate.State.Open). A partition for which the group has no state gets UNKNOWN_TOPIC_OR_PARTITION.
func (c *Coordinator) ReadShareState(request *kmsg.ReadShareGroupStateRequest) *PendingResponse {
	reject := func(err error) kmsg.Response { return ReadShareStateRejected(request, errorCode(err)) }
	return c.serveShare(request.GroupID, reject, func(t turn) (kmsg.Response, error) {
		changes, response := t.stateChanges(kafka.UnknownTopicOrPartition), ReadShareStateRejected(request, kafka.None)
		sourceStarts, lookup := sync.OnceValues(t.sourceStarts), Lookup{Group: request.GroupID, Share: true}
		for i, topic := range request.Topics {
			for j, p := range topic.Partitions {
				tp, result := kafka.TopicIDPartition{ID: topic.TopicID, Partition: p.Partition}, &response.Topics[i].Partitions[j]
				state, err := changes.apply(tp, func(state sharestate.State) (sharestate.State, error) {
					log, err := sharestate.LogOf(&p.UnknownTags)
					if err == nil && log.Attached {
						state, err = inheritStart(t.reattach(state, tp, kafka.LeaderEpoch(p.LeaderEpoch), log), tp, sourceStarts)
					}
					if err != nil {
						return state, err
					}
					return t.openState(state, tp, kafka.LeaderEpoch(p.LeaderEpoch), log, &lookup)
				})
				if err != nil {
					result.ErrorCode, result.ErrorMessage = int16(errorCode(err)), problem(err)
					continue
				}
				result.StateEpoch, result.StartOffset = state.Epoch, state.Start
				for _, r := range state.Ranges {
					result.StateBatches = append(result.StateBatches, kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch{
						FirstOffset: r.Start, LastOffset: r.End - 1, DeliveryState: int8(r.Delivery), DeliveryCount: r.Count,
					})
				}
			}
		}
		t.claimStarts(lookup)
		return response, changes.store(t)
	})
}

// reattach resets the leader epoch of a share state that would otherwise fence the current leader of a read replica's
// partition. Such a state is left over from an earlier attachment of the source's bucket, if the coordinator was down
// during the detach. If instead both this broker and the requester have stale metadata, the reset is harmless: the real
// leader opens the state again.
func (t turn) reattach(state sharestate.State, tp kafka.TopicIDPartition, epoch kafka.LeaderEpoch, log sharestate.Log,
) sharestate.State {
	if sources := t.coordinator.options.Sources; sources != nil && epoch < state.LeaderEpoch &&
		epoch == sources.LeaderEpoch(tp) {
		return state.Reattach(epoch, log)
	}
	return state
}

type startOffsets = map[kafka.TopicIDPartition]int64

// sourceStarts returns the group's offsets in the source clusters of this read replica's topics.
func (t turn) sourceStarts() (startOffsets, error) {
	starts, sources := startOffsets{}, t.coordinator.options.Sources
	if sources == nil {
		return starts, nil
	}
	commits, err := sources.Commits(t.slot.id)
	for _, commit := range commits {
		starts[kafka.TopicIDPartition{ID: commit.TopicID, Partition: commit.Partition}] = commit.Offset
	}
	return starts, err
}

// inheritStart initializes a share state on a read replica with the group's offset in the source cluster, if there is
// one. A state that was already opened or reset is returned unchanged.
func inheritStart(state sharestate.State, tp kafka.TopicIDPartition, sourceStarts func() (startOffsets, error)) (
	sharestate.State, error,
) {
	if state.Start != sharestate.Undecided || state.LeaderEpoch != kafka.NoLeaderEpoch {
		return state, nil
	}
	starts, err := sourceStarts()
	if start, found := starts[tp]; found && start >= 0 {
		state.Start = start
	}
	return state, err
}

// WriteShareState serves WriteShareGroupState, which merges a leader's changes (sharestate.State.Merge).
func (c *Coordinator) WriteShareState(request *kmsg.WriteShareGroupStateRequest) *PendingResponse {
	reject := func(err error) kmsg.Response { return WriteShareStateRejected(request, errorCode(err)) }
	return c.serveShare(request.GroupID, reject, func(t turn) (kmsg.Response, error) {
		changes, response := t.stateChanges(kafka.FencedStateEpoch), WriteShareStateRejected(request, kafka.None)
		for i, topic := range request.Topics {
			for j, p := range topic.Partitions {
				tp, result := kafka.TopicIDPartition{ID: topic.TopicID, Partition: p.Partition}, &response.Topics[i].Partitions[j]
				_, err := changes.apply(tp, func(state sharestate.State) (sharestate.State, error) {
					if err := state.CheckWriter(p.StateEpoch, kafka.LeaderEpoch(p.LeaderEpoch)); err != nil {
						return state, err
					}
					log, err := sharestate.LogOf(&p.UnknownTags)
					if err != nil {
						return state, err
					}
					return state.Follow(log).Merge(p.StartOffset, rangesOf(p.StateBatches))
				})
				if err != nil {
					result.ErrorCode, result.ErrorMessage = int16(errorCode(err)), problem(err)
				}
			}
		}
		return response, changes.store(t)
	})
}

func rangesOf(batches []kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch) []sharestate.Range {
	ranges := make([]sharestate.Range, len(batches))
	for i, b := range batches {
		ranges[i] = sharestate.Range{
			Start: b.FirstOffset, End: b.LastOffset + 1, Delivery: sharestate.Delivery(b.DeliveryState), Count: b.DeliveryCount,
		}
	}
	return ranges
}

// ReadShareStateRejected returns a response with the same code for each partition.
func ReadShareStateRejected(request *kmsg.ReadShareGroupStateRequest, code kafka.Errno,
) *kmsg.ReadShareGroupStateResponse {
	response := kmsg.NewPtrReadShareGroupStateResponse()
	for _, asked := range request.Topics {
		topic := kmsg.ReadShareGroupStateResponseTopic{TopicID: asked.TopicID}
		for _, p := range asked.Partitions {
			topic.Partitions = append(topic.Partitions,
				kmsg.ReadShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(code)})
		}
		response.Topics = append(response.Topics, topic)
	}
	return response
}

// WriteShareStateRejected returns a response with the same code for each partition.
func WriteShareStateRejected(request *kmsg.WriteShareGroupStateRequest, code kafka.Errno,
) *kmsg.WriteShareGroupStateResponse {
	response := kmsg.NewPtrWriteShareGroupStateResponse()
	for _, asked := range request.Topics {
		topic := kmsg.WriteShareGroupStateResponseTopic{TopicID: asked.TopicID}
		for _, p := range asked.Partitions {
			topic.Partitions = append(topic.Partitions,
				kmsg.WriteShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(code)})
		}
		response.Topics = append(response.Topics, topic)
	}
	return response
}
