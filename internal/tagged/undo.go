package tagged

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// Forever is the undo period of a deleted topic whose objects are kept indefinitely.
const Forever = -1

// AddUndo adds a deleted topic's undo period to a DeleteTopics response. ms is the minimum time for which the topic can
// be brought back, or Forever.
func AddUndo(topic *kmsg.DeleteTopicsResponseTopic, ms int64) {
	topic.UnknownTags.Set(tag, binary.BigEndian.AppendUint64(nil, uint64(ms)))
}

// UndoIn returns the undo period that AddUndo put into a response. If found is false, the topic cannot be brought back.
func UndoIn(topic *kmsg.DeleteTopicsResponseTopic) (ms int64, found bool) {
	value := kafka.Tagged(&topic.UnknownTags, tag)
	if len(value) < 8 {
		return 0, false
	}
	return int64(binary.BigEndian.Uint64(value)), true
}

// keptTag is the number of the ListOffsets tagged field that holds a partition's first retained offset. It differs from
// tag, which AddFollowers uses in the same structure.
const keptTag = 10_002

// AddKeptStart adds a partition's first retained offset to a ListOffsets response. Unlike the log start offset, it
// includes hidden records, which an undo can bring back.
func AddKeptStart(partition *kmsg.ListOffsetsResponseTopicPartition, offset int64) {
	partition.UnknownTags.Set(keptTag, binary.BigEndian.AppendUint64(nil, uint64(offset)))
}

// KeptStartIn returns the offset that AddKeptStart put into a response. If the field is absent, as with brokers that do
// not support undo, it returns partition.Offset.
func KeptStartIn(partition *kmsg.ListOffsetsResponseTopicPartition) int64 {
	if value := kafka.Tagged(&partition.UnknownTags, keptTag); len(value) >= 8 {
		return int64(binary.BigEndian.Uint64(value))
	}
	return partition.Offset
}
