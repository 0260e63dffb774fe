package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// writeTxnMarkers serves WriteTxnMarkers v1–v2, with which coordinators on other brokers end transactions, and
// administrators abort hanging ones (KIP-664). v2 adds the transaction version (KIP-1228). The markers are appended
// immediately, so that many requests share a flush.
func (h *Handlers) writeTxnMarkers(req *wire.Request, request *kmsg.WriteTxnMarkersRequest) wire.Reply {
	appended := h.options.Replicas.AppendMarkers(markersOf(request), metadataTimeout)
	reply := later(req, func(context.Context) kmsg.Response { return markersResponse(request, appended.Errs()) })
	reply.Wait = appended.Done()
	return reply
}

// markersOf lists the markers of a request, one for each partition.
func markersOf(request *kmsg.WriteTxnMarkersRequest) (markers []replica.Marker) {
	for i := range request.Markers {
		asked := &request.Markers[i]
		kind := record.Abort
		if asked.Committed {
			kind = record.Commit
		}
		for _, topic := range asked.Topics {
			for _, partition := range topic.Partitions {
				markers = append(markers, replica.Marker{
					TopicPartition: kafka.TopicPartition{Topic: topic.Topic, Partition: partition},
					ProducerID:     asked.ProducerID, ProducerEpoch: asked.ProducerEpoch, Type: kind,
					CoordinatorEpoch: asked.CoordinatorEpoch, TransactionVersion: asked.TransactionVersion,
					RecordTime: wire.RecordTime(&asked.UnknownTags),
				})
			}
		}
	}
	return markers
}

// markersResponse builds the response from the result of each marker, in request order.
func markersResponse(request *kmsg.WriteTxnMarkersRequest, errs []error) *kmsg.WriteTxnMarkersResponse {
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	for i := range request.Markers {
		asked := &request.Markers[i]
		marker := kmsg.NewWriteTxnMarkersResponseMarker()
		marker.ProducerID = asked.ProducerID
		for _, topic := range asked.Topics {
			result := kmsg.NewWriteTxnMarkersResponseMarkerTopic()
			result.Topic = topic.Topic
			for _, partition := range topic.Partitions {
				one := kmsg.NewWriteTxnMarkersResponseMarkerTopicPartition()
				one.Partition, one.ErrorCode = partition, int16(kafka.CodeOf(errs[0]))
				result.Partitions, errs = append(result.Partitions, one), errs[1:]
			}
			marker.Topics = append(marker.Topics, result)
		}
		resp.Markers = append(resp.Markers, marker)
	}
	return resp
}
