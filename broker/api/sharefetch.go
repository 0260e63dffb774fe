package api

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/share"
	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// shareFetch serves ShareFetch v1–v2 (KIP-932). v2 adds an exact record limit (KIP-1206) and the renewal of acquisition
// locks (KIP-1222).
func (h *Handlers) shareFetch(req *wire.Request, request *kmsg.ShareFetchRequest) wire.Reply {
	asked, err := h.shareFetchRequest(req, request)
	if err != nil {
		return rejected(req, request, err)
	}
	quotas, throttle := h.quotasOf(req), time.Duration(0)
	if quotas != nil {
		var maxBytes int
		if maxBytes, throttle = quotas.MayFetch(time.Now()); throttle > 0 {
			asked.Fetch.MaxRecords = 0
		}
		asked.Fetch.MaxBytes = min(asked.Fetch.MaxBytes, max(maxBytes, 1))
	}
	call, err := h.startShare(req, request.GroupID, request.MemberID, asked)
	if err != nil {
		return rejected(req, request, err)
	}
	conn, correlationID := req.Conn, req.CorrelationID
	return wire.Reply{Wait: call.Done(), Cancel: call.Cancel, Finish: func() *wire.Response {
		response, records, bytes := h.shareFetchResponse(conn, call)
		if quotas != nil {
			response.ThrottleMillis = int32(max(throttle, quotas.Fetched(bytes, time.Now())).Milliseconds())
		}
		return wire.EncodeShareFetchResponse(correlationID, response, records)
	}}
}

func (h *Handlers) shareFetchRequest(req *wire.Request, request *kmsg.ShareFetchRequest) (share.Request, error) {
	const batchOptimized, recordLimit = 0, 1
	asked := share.Request{Epoch: request.ShareSessionEpoch, Renews: request.IsRenewAck, Fetch: &share.Fetch{
		MaxWait:  pollWait(req, request.MaxWaitMillis),
		MinBytes: int(request.MinBytes), MaxBytes: min(max(int(request.MaxBytes), 0), h.options.FetchMaxBytes),
		MaxRecords: int64(request.MaxRecords), BatchSize: int64(request.BatchSize),
		Exact: request.ShareAcquireMode == recordLimit,
	}}
	switch mode := request.ShareAcquireMode; {
	case mode != batchOptimized && mode != recordLimit:
		return asked, fmt.Errorf("unknown acquire mode %d: %w", mode, kafka.InvalidRequest)
	case request.IsRenewAck && request.MaxWaitMillis|request.MinBytes|request.MaxBytes|request.MaxRecords != 0:
		return asked, fmt.Errorf("a request that renews locks must set MaxWaitMs, MinBytes, MaxBytes and MaxRecords to 0: %w",
			kafka.InvalidRequest)
	}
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
	for _, topic := range request.ForgottenTopicsData {
		for _, partition := range topic.Partitions {
			asked.Forgotten = append(asked.Forgotten, kafka.TopicIDPartition{ID: topic.TopicID, Partition: partition})
		}
	}
	return asked, nil
}

func (h *Handlers) shareFetchResponse(conn *wire.Conn, call *share.Call) (
	response *kmsg.ShareFetchResponse, records []wire.Chunk, bytes int,
) {
	response = &kmsg.ShareFetchResponse{AcquisitionLockTimeoutMillis: int32(call.LockDuration().Milliseconds())}
	var hints leaderHints
	for _, results := range shareResultsByTopic(call) {
		topic, before := kmsg.ShareFetchResponseTopic{TopicID: results[0].ID.ID}, bytes
		for i := range results {
			result := &results[i]
			partition := kmsg.ShareFetchResponseTopicPartition{
				Partition: result.ID.Partition, CurrentLeader: h.shareLeader(conn, &hints, result),
			}
			partition.ErrorCode, partition.ErrorMessage = h.shareError(result.Err)
			partition.AcknowledgeErrorCode, partition.AcknowledgeErrorMessage = h.shareError(result.AckErr)
			for _, r := range result.Acquired {
				partition.AcquiredRecords = append(partition.AcquiredRecords, kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{
					FirstOffset: r.Start, LastOffset: r.End - 1, DeliveryCount: r.Count,
				})
			}
			read := &result.Records
			records = append(records, wire.Chunk{Region: read.Region, Bytes: read.Data, Hold: read.Hold, Heavy: read.Heavy})
			topic.Partitions, bytes = append(topic.Partitions, partition), bytes+read.Size()
		}
		response.Topics = append(response.Topics, topic)
		if bytes > before && h.options.Audit.LogsReads() {
			known, _ := h.options.Metadata.Image().TopicInfoByID(topic.TopicID)
			h.auditRead(conn, wire.KeyShareFetch, known.Name)
		}
	}
	for _, endpoint := range hints.endpoints {
		response.NodeEndpoints = append(response.NodeEndpoints, shareEndpoint(endpoint))
	}
	return response, records, bytes
}
