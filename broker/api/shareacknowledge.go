package api

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/share"
	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// shareAcknowledge serves ShareAcknowledge v1–v2 (KIP-932). The response waits until the changes are committed.
func (h *Handlers) shareAcknowledge(req *wire.Request, request *kmsg.ShareAcknowledgeRequest) wire.Reply {
	asked := share.Request{Epoch: request.ShareSessionEpoch, Renews: request.IsRenewAck}
	for _, topic := range request.Topics {
		for _, partition := range topic.Partitions {
			named := share.PartitionRequest{ID: kafka.TopicIDPartition{ID: topic.TopicID, Partition: partition.Partition}}
			for _, batch := range partition.AcknowledgementBatches {
				named.Acks = append(named.Acks, window.Acknowledgement{
					FirstOffset: batch.FirstOffset, LastOffset: batch.LastOffset, Types: batch.AcknowledgeTypes,
				})
			}
			asked.Partitions = append(asked.Partitions, named)
		}
	}
	call, err := h.startShare(req, request.GroupID, request.MemberID, asked)
	if err != nil {
		return rejected(req, request, err)
	}
	conn := req.Conn
	reply := later(req, func(context.Context) kmsg.Response { return h.shareAcknowledgeResponse(conn, call) })
	reply.Wait, reply.Cancel = call.Done(), call.Cancel
	return reply
}

func (h *Handlers) shareAcknowledgeResponse(conn *wire.Conn, call *share.Call) *kmsg.ShareAcknowledgeResponse {
	response := &kmsg.ShareAcknowledgeResponse{AcquisitionLockTimeoutMillis: int32(call.LockDuration().Milliseconds())}
	var hints leaderHints
	for _, results := range shareResultsByTopic(call) {
		topic := kmsg.ShareAcknowledgeResponseTopic{TopicID: results[0].ID.ID}
		for i := range results {
			result := &results[i]
			partition := kmsg.ShareAcknowledgeResponseTopicPartition{
				Partition:     result.ID.Partition,
				CurrentLeader: kmsg.ShareAcknowledgeResponseTopicPartitionCurrentLeader(h.shareLeader(conn, &hints, result)),
			}
			partition.ErrorCode, partition.ErrorMessage = h.shareError(cmp.Or(result.AckErr, result.Err))
			topic.Partitions = append(topic.Partitions, partition)
		}
		response.Topics = append(response.Topics, topic)
	}
	for _, endpoint := range hints.endpoints {
		response.NodeEndpoints = append(response.NodeEndpoints,
			kmsg.ShareAcknowledgeResponseNodeEndpoint(shareEndpoint(endpoint)))
	}
	return response
}
