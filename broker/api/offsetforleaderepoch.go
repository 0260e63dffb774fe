package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
)

// offsetForLeaderEpoch serves OffsetForLeaderEpoch v2–v4 (KIP-101, KIP-320), which returns the end offset of a leader
// epoch. The epoch history reaches back to the log start offset, so it covers records that are only in the object
// store.
func (h *Handlers) offsetForLeaderEpoch(req *wire.Request, request *kmsg.OffsetForLeaderEpochRequest) wire.Reply {
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	for i := range request.Topics {
		asked := &request.Topics[i]
		topic := kmsg.NewOffsetForLeaderEpochResponseTopic()
		topic.Topic = asked.Topic
		denied := h.caller(req).needTopicOr(access.ClusterAction, access.Describe, asked.Topic)
		for _, one := range asked.Partitions {
			result := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			result.Partition, result.LeaderEpoch, result.EndOffset = one.Partition, -1, -1
			if denied != nil {
				result.ErrorCode = int16(kafka.CodeOf(denied))
			} else if p, err := h.partition(asked.Topic, one.Partition); err != nil {
				result.ErrorCode = int16(kafka.CodeOf(err))
			} else if end, err := p.EndOffsetForEpoch(
				kafka.LeaderEpoch(one.LeaderEpoch), kafka.LeaderEpoch(one.CurrentLeaderEpoch)); err != nil {
				result.ErrorCode = int16(kafka.CodeOf(err))
			} else {
				result.LeaderEpoch, result.EndOffset = int32(end.Epoch), end.EndOffset
			}
			topic.Partitions = append(topic.Partitions, result)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return now(req, resp)
}
