package tagged

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/skip"
)

const (
	skipsTag = 10_003
	// maxSkips limits the skippable offset ranges in a partition's response to 64 KiB. Further ranges are omitted, so
	// the client fetches their records.
	maxSkips = 4096
)

// AskSkips makes a ListOffsets request also ask for the offset ranges that a reader can skip: ranges after the returned
// offset that contain no record in the query's time window.
func AskSkips(partition *kmsg.ListOffsetsRequestTopicPartition, query skip.Query) {
	partition.UnknownTags.Set(skipsTag, appendNumbers(nil, query.SinceMs, query.UntilMs, query.LateOffset))
}

// SkipsAsked returns the query that AskSkips put into a request, if there is one.
func SkipsAsked(partition *kmsg.ListOffsetsRequestTopicPartition) (query skip.Query, asked bool) {
	value := kafka.Tagged(&partition.UnknownTags, skipsTag)
	if len(value) < 24 {
		return query, false
	}
	return skip.Query{SinceMs: numberAt(value, 0), UntilMs: numberAt(value, 8), LateOffset: numberAt(value, 16)}, true
}

// AddSkips puts the skippable offset ranges that AskSkips requested into a ListOffsets response.
func AddSkips(partition *kmsg.ListOffsetsResponseTopicPartition, skips skip.List) {
	var value []byte
	for _, r := range skips[:min(len(skips), maxSkips)] {
		value = appendNumbers(value, r.From, r.To)
	}
	partition.UnknownTags.Set(skipsTag, value)
}

// SkipsIn returns the offset ranges that AddSkips put into a response, or nil if the response lacks the field.
func SkipsIn(partition *kmsg.ListOffsetsResponseTopicPartition) skip.List {
	value, found := kafka.LookUpTag(&partition.UnknownTags, skipsTag)
	if !found {
		return nil
	}
	return rangesIn(value)
}

func rangesIn(value []byte) skip.List {
	skips := skip.List{}
	for ; len(value) >= 16; value = value[16:] {
		skips = skips.Add(numberAt(value, 0), numberAt(value, 8))
	}
	return skips
}

func appendNumbers(dst []byte, numbers ...int64) []byte {
	for _, number := range numbers {
		dst = binary.BigEndian.AppendUint64(dst, uint64(number))
	}
	return dst
}

func numberAt(data []byte, position int) int64 {
	return int64(binary.BigEndian.Uint64(data[position:]))
}
