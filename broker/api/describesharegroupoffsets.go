package api

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/sharestate"
)

// shareLags holds, by partition, the lag fields of a DescribeShareGroupOffsets response that are still to be computed.
type shareLags map[kafka.TopicPartition][]shareLag

type shareLag struct {
	state *sharestate.State
	field *int64
}

// describeShareGroupOffsets serves DescribeShareGroupOffsets v0–v1: the start offsets of share groups, and from v1
// their lag (KIP-1226). An unknown group, topic or partition has the offset -1 and no error.
func (h *Handlers) describeShareGroupOffsets(req *wire.Request, request *kmsg.DescribeShareGroupOffsetsRequest,
) wire.Reply {
	response, lags := kmsg.NewPtrDescribeShareGroupOffsetsResponse(), shareLags{}
	named, groups := repeats[string]{}, map[string]*shareOffsets{}
	for _, asked := range request.Groups {
		if asked.Topics == nil && named.tooMany(asked.GroupID) {
			continue
		}
		stored := groups[asked.GroupID]
		if stored == nil {
			stored = h.readShareOffsets(h.caller(req), h.groupNamed(asked.GroupID))
			groups[asked.GroupID] = stored
		}
		described := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: asked.GroupID}
		described.ErrorCode, described.ErrorMessage = fail(stored.err)
		if stored.err == nil {
			described.Topics = h.describeShareTopics(h.caller(req), stored, asked.Topics, lags)
		}
		named.described(described.Topics)
		response.Groups = append(response.Groups, described)
	}
	// Wait here, before the next request is read: the response may be large, and the server accounts for a queued response
	// only once it is encoded.
	if request.Version > 0 {
		defer suspend(req.Conn)()
		h.computeShareLags(req.Conn.Context, lags)
	}
	return now(req, response)
}

// shareOffsets caches the stored state of one share group for the duration of a request.
type shareOffsets struct {
	states     map[kafka.TopicPartition]*sharestate.State
	partitions map[string][]int32
	err        error
}

func (h *Handlers) readShareOffsets(c caller, group string) *shareOffsets {
	if err := c.need(access.Describe, acl.Group(group)); err != nil {
		return &shareOffsets{err: err}
	}
	stored, err := h.options.Groups.ShareStates(group)
	states, all := map[kafka.TopicPartition]*sharestate.State{}, map[string][]int32{}
	for _, one := range stored {
		states[one.TopicPartition], all[one.Topic] = one.Share, append(all[one.Topic], one.Partition)
	}
	return &shareOffsets{states: states, partitions: all, err: err}
}

// describeShareTopics returns one share group's start offsets in the requested topics, and adds their lag fields to
// lags. If the topic list is nil, it covers all of the group's topics that the caller may describe.
func (h *Handlers) describeShareTopics(c caller, stored *shareOffsets,
	asked []kmsg.DescribeShareGroupOffsetsRequestGroupTopic, lags shareLags,
) (topics []kmsg.DescribeShareGroupOffsetsResponseGroupTopic) {
	states, all := stored.states, stored.partitions
	if asked == nil {
		for _, name := range slices.Sorted(maps.Keys(all)) {
			if c.SeesTopic(name) {
				asked = append(asked, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: name, Partitions: all[name]})
			}
		}
	}
	for _, one := range asked {
		partitions := make([]kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition, len(one.Partitions))
		topic := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: one.Topic, Partitions: partitions}
		denied := c.need(access.Describe, acl.Topic(one.Topic))
		if found, _ := h.options.Metadata.Image().TopicInfo(one.Topic); denied == nil {
			topic.TopicID = found.ID
		}
		for i, number := range one.Partitions {
			p, tp := &partitions[i], kafka.TopicPartition{Topic: one.Topic, Partition: number}
			p.Partition, p.StartOffset, p.Lag, p.ErrorCode = number, sharestate.Undecided, -1, int16(kafka.CodeOf(denied))
			if state := states[tp]; state != nil && denied == nil {
				p.StartOffset, p.LeaderEpoch = state.Start, int32(max(state.LeaderEpoch, 0))
				lags[tp] = append(lags[tp], shareLag{state, &p.Lag})
			}
		}
		topics = append(topics, topic)
	}
	return topics
}

// computeShareLags fills in the lags. A partition's lag stays at -1 if its leader does not respond.
func (h *Handlers) computeShareLags(ctx context.Context, lags shareLags) {
	compute := func(tp kafka.TopicPartition, logStart, highWatermark int64) {
		for _, lag := range lags[tp] {
			*lag.field = lag.state.Lag(logStart, highWatermark)
		}
	}
	var elsewhere []kafka.TopicPartition
	for tp := range lags {
		if p, found := h.options.Metadata.Image().Partition(tp); !found || p.Leader != h.options.BrokerID {
			elsewhere = append(elsewhere, tp)
		} else if logStart, highWatermark, ok := h.options.Replicas.Bounds(tp); ok {
			compute(tp, logStart, highWatermark)
		}
	}
	if h.options.LeaderLogs == nil {
		return
	}
	for tp, log := range h.options.LeaderLogs(ctx, elsewhere) {
		if log.HighWatermark >= 0 {
			compute(tp, log.LogStartOffset, log.HighWatermark)
		}
	}
}
