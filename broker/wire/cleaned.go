package wire

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// cleanedTag is a firn-specific tagged field in Fetch that holds a compacted partition's cleaned offset (int64), up to
// which a replica has compacted its log. A follower sends its own offset, and the leader responds with the minimum over
// all other replicas. Kafka's brokers and clients ignore the field. 0 means unknown.
const cleanedTag = 10_000

// SetCleaned adds the offset up to which a follower has compacted its log to the tags of a Fetch request's partition.
// It does nothing for 0.
func SetCleaned(tags *kmsg.Tags, offset int64) {
	if offset > 0 {
		tags.Set(cleanedTag, binary.BigEndian.AppendUint64(nil, uint64(offset)))
	}
}

// Cleaned returns the cleaned offset (see cleanedTag) from the tags of a partition in a Fetch request or response, or 0
// if it is absent.
func Cleaned(tags *kmsg.Tags) int64 {
	if value := kafka.Tagged(tags, cleanedTag); len(value) == 8 {
		return max(0, int64(binary.BigEndian.Uint64(value)))
	}
	return 0
}
