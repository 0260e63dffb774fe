package wire

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// An inquiry is a ListTransactions request between brokers about open transactions, with a firn-specific tagged
// field. In the request, the field lists __transaction_state partitions (journals) as partition and leader epoch, an
// int32 each. In each response entry, it holds a record value of that topic. A second field of the request may name
// a deleted partition, as an int32 and the topic's name.
const (
	deletedTag  = 10_001
	inquiryTag  = 10_000
	journalSize = 8
)

// NewInquiry builds a request for the state of some producer ids in the given __transaction_state partitions.
// deleted is the deleted partition that waits for their transactions, or zero.
func NewInquiry(journals map[int32]kafka.LeaderEpoch, producers []int64, deleted kafka.TopicPartition,
) *kmsg.ListTransactionsRequest {
	var field []byte
	for partition, epoch := range journals {
		field = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(field, uint32(partition)), uint32(epoch))
	}
	request := kmsg.NewPtrListTransactionsRequest()
	request.ProducerIDFilters = producers
	request.UnknownTags.Set(inquiryTag, field)
	if deleted.Topic != "" {
		partition := binary.BigEndian.AppendUint32(nil, uint32(deleted.Partition))
		request.UnknownTags.Set(deletedTag, append(partition, deleted.Topic...))
	}
	return request
}

// InquiringPartition returns the deleted partition of a request that NewInquiry has built, or zero.
func InquiringPartition(request *kmsg.ListTransactionsRequest) kafka.TopicPartition {
	field := kafka.Tagged(&request.UnknownTags, deletedTag)
	if len(field) < 4 {
		return kafka.TopicPartition{}
	}
	return kafka.TopicPartition{Topic: string(field[4:]), Partition: int32(binary.BigEndian.Uint32(field))}
}

// InquiredJournals returns the __transaction_state partitions and leader epochs of a request that NewInquiry has built.
// The result is empty for an ordinary ListTransactions request.
func InquiredJournals(request *kmsg.ListTransactionsRequest) map[int32]kafka.LeaderEpoch {
	journals := map[int32]kafka.LeaderEpoch{}
	for rest := kafka.Tagged(&request.UnknownTags, inquiryTag); len(rest) >= journalSize; rest = rest[journalSize:] {
		journals[int32(binary.BigEndian.Uint32(rest))] = kafka.LeaderEpoch(binary.BigEndian.Uint32(rest[4:]))
	}
	return journals
}

// NewInquiryResponse builds the response to a request from NewInquiry. records are __transaction_state record values.
func NewInquiryResponse(records [][]byte, err error) *kmsg.ListTransactionsResponse {
	response := kmsg.NewPtrListTransactionsResponse()
	response.ErrorCode = int16(kafka.CodeOf(err))
	for _, value := range records {
		entry := kmsg.NewListTransactionsResponseTransactionState()
		entry.UnknownTags.Set(inquiryTag, value)
		response.TransactionStates = append(response.TransactionStates, entry)
	}
	return response
}

// InquiredRecords decodes a response from NewInquiryResponse.
func InquiredRecords(response *kmsg.ListTransactionsResponse) (records [][]byte, err error) {
	if code := kafka.Errno(response.ErrorCode); code != kafka.None {
		return nil, code
	}
	for i := range response.TransactionStates {
		records = append(records, kafka.Tagged(&response.TransactionStates[i].UnknownTags, inquiryTag))
	}
	return records, nil
}
