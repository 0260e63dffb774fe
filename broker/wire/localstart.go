package wire

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// localStartTag is a firn-specific tagged field in a partition of a follower's Fetch request. It holds the follower's
// local log start offset, an int64. Brokers that do not know the field ignore it.
const localStartTag = 10_002

// SetLocalStart adds the follower's local log start offset to a partition of a request.
func SetLocalStart(tags *kmsg.Tags, offset int64) {
	tags.Set(localStartTag, binary.BigEndian.AppendUint64(nil, uint64(offset)))
}

// LocalStart returns the local log start offset in a partition of a request, and whether it is present.
func LocalStart(tags *kmsg.Tags) (offset int64, found bool) {
	if value := kafka.Tagged(tags, localStartTag); len(value) == 8 {
		return int64(binary.BigEndian.Uint64(value)), true
	}
	return 0, false
}
