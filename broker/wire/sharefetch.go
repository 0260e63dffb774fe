package wire

import (
	"unsafe"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

func shareFetchLayout() []field {
	return []field{
		nullableStr(0), nullableStr(0), fixed(sizeInt32), fixed(sizeInt32), fixed(sizeInt32), fixed(sizeInt32),
		fixed(sizeInt32), fixed(sizeInt32), fixed(sizeInt8).since(2), fixed(sizeBool).since(2), acknowledgedTopics(),
		array(unsafe.Sizeof(kmsg.ShareFetchRequestForgottenTopicsData{}), fixed(sizeUUID), int32Array()),
	}
}

func shareAcknowledgeLayout() []field {
	return []field{nullableStr(0), nullableStr(0), fixed(sizeInt32), fixed(sizeBool).since(2), acknowledgedTopics()}
}

func acknowledgedTopics() field {
	return array(unsafe.Sizeof(kmsg.ShareFetchRequestTopic{}), fixed(sizeUUID),
		array(unsafe.Sizeof(kmsg.ShareFetchRequestTopicPartition{}), fixed(sizeInt32),
			array(unsafe.Sizeof(kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{}),
				fixed(sizeInt64), fixed(sizeInt64), plainArray(sizeInt8, fixed(sizeInt8)))))
}

// EncodeShareFetchResponse encodes a ShareFetch response of version 1 or 2 without copying records. records holds one
// chunk per partition, in order, which is sent instead of the partition's Records field. The result takes over the
// chunks' references.
func EncodeShareFetchResponse(correlationID int32, response *kmsg.ShareFetchResponse, records []Chunk) *Response {
	e := fetchEncoder{appender: newFrame(true, 64+80*len(records)), encoded: NewResponse()}
	e.encoded.throttleMs = response.ThrottleMillis
	e.encoded.countError(kafka.Errno(response.ErrorCode))
	e.int32(response.ThrottleMillis)
	e.int16(response.ErrorCode)
	e.nullableString(response.ErrorMessage)
	e.int32(response.AcquisitionLockTimeoutMillis)
	e.arrayLength(len(response.Topics))
	for _, topic := range response.Topics {
		e.uuid(topic.TopicID)
		e.arrayLength(len(topic.Partitions))
		for i := range topic.Partitions {
			e.sharePartition(&topic.Partitions[i], records[i])
		}
		records = records[len(topic.Partitions):]
		e.noTags()
	}
	e.arrayLength(len(response.NodeEndpoints))
	for _, node := range response.NodeEndpoints {
		e.int32(node.NodeID)
		e.string(node.Host)
		e.int32(node.Port)
		e.nullableString(node.Rack)
		e.noTags()
	}
	e.noTags()
	return e.assemble(correlationID)
}

func (e *fetchEncoder) sharePartition(p *kmsg.ShareFetchResponseTopicPartition, records Chunk) {
	e.encoded.countError(kafka.Errno(p.ErrorCode))
	e.int32(p.Partition)
	e.int16(p.ErrorCode)
	e.nullableString(p.ErrorMessage)
	e.int16(p.AcknowledgeErrorCode)
	e.nullableString(p.AcknowledgeErrorMessage)
	e.int32(p.CurrentLeader.LeaderID)
	e.int32(p.CurrentLeader.LeaderEpoch)
	e.noTags()
	e.bytesLength(records.Size())
	if records.Size() > 0 {
		e.cut()
	}
	e.encoded.AppendChunk(records)
	e.arrayLength(len(p.AcquiredRecords))
	for _, acquired := range p.AcquiredRecords {
		e.int64(acquired.FirstOffset)
		e.int64(acquired.LastOffset)
		e.int16(acquired.DeliveryCount)
		e.noTags()
	}
	e.noTags()
}

func (a *appender) nullableString(s *string) {
	if s == nil {
		a.nullString()
		return
	}
	a.string(*s)
}
