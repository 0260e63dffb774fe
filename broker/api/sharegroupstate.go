package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// readShareGroupState serves ReadShareGroupState v0, with which a partition's leader loads a share group's state for
// that partition.
func (h *Handlers) readShareGroupState(req *wire.Request, request *kmsg.ReadShareGroupStateRequest) wire.Reply {
	return await(req, h.options.Groups.ReadShareState(request))
}

// writeShareGroupState serves WriteShareGroupState v0–v1, with which a partition's leader stores acknowledgements.
func (h *Handlers) writeShareGroupState(req *wire.Request, request *kmsg.WriteShareGroupStateRequest) wire.Reply {
	return await(req, h.options.Groups.WriteShareState(request))
}

// unusedShareGroupState rejects InitializeShareGroupState, DeleteShareGroupState and ReadShareGroupStateSummary, which
// Kafka's group coordinator sends to its share coordinator. firn advertises these APIs because clients infer a broker's
// release from its API list.
func (h *Handlers) unusedShareGroupState(_ context.Context, req *wire.Request) wire.Reply {
	request, err := decode(req, kmsg.RequestForKey(req.Key))
	if err != nil {
		return malformed(err)
	}
	return rejected(req, request, fmt.Errorf("the group coordinator stores share group state: use "+
		"DescribeShareGroupOffsets, AlterShareGroupOffsets or DeleteShareGroupOffsets: %w", kafka.InvalidRequest))
}

// rejectShareGroups builds a response that fails each entry with err, for the share group APIs that have no top-level
// error. It returns nil for other APIs.
func rejectShareGroups(request kmsg.Request, err error) kmsg.Response {
	code, message := fail(err)
	switch request := request.(type) {
	case *kmsg.ShareGroupDescribeRequest:
		return shareDescribeRejected(err, request.GroupIDs...)
	case *kmsg.DescribeShareGroupOffsetsRequest:
		response := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
		for _, asked := range request.Groups {
			response.Groups = append(response.Groups, kmsg.DescribeShareGroupOffsetsResponseGroup{
				GroupID: asked.GroupID, ErrorCode: code, ErrorMessage: message,
			})
		}
		return response
	case *kmsg.ReadShareGroupStateRequest:
		return group.ReadShareStateRejected(request, kafka.Errno(code))
	case *kmsg.WriteShareGroupStateRequest:
		return group.WriteShareStateRejected(request, kafka.Errno(code))
	case *kmsg.InitializeShareGroupStateRequest:
		response := kmsg.NewPtrInitializeShareGroupStateResponse()
		for _, asked := range request.Topics {
			topic := kmsg.InitializeShareGroupStateResponseTopic{TopicID: asked.TopicID}
			for _, p := range asked.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.InitializeShareGroupStateResponseTopicPartition{
					Partition: p.Partition, ErrorCode: code, ErrorMessage: message,
				})
			}
			response.Topics = append(response.Topics, topic)
		}
		return response
	case *kmsg.DeleteShareGroupStateRequest:
		response := kmsg.NewPtrDeleteShareGroupStateResponse()
		for _, asked := range request.Topics {
			topic := kmsg.DeleteShareGroupStateResponseTopic{TopicID: asked.TopicID}
			for _, p := range asked.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.DeleteShareGroupStateResponseTopicPartition{
					Partition: p.Partition, ErrorCode: code, ErrorMessage: message,
				})
			}
			response.Topics = append(response.Topics, topic)
		}
		return response
	case *kmsg.ReadShareGroupStateSummaryRequest:
		response := kmsg.NewPtrReadShareGroupStateSummaryResponse()
		for _, asked := range request.Topics {
			topic := kmsg.ReadShareGroupStateSummaryResponseTopic{TopicID: asked.TopicID}
			for _, p := range asked.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.ReadShareGroupStateSummaryResponseTopicPartition{
					Partition: p.Partition, ErrorCode: code, ErrorMessage: message, DeliveryCompleteCount: -1,
				})
			}
			response.Topics = append(response.Topics, topic)
		}
		return response
	}
	return nil
}
