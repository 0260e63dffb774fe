package wire

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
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
	if tags.Len() == 0 {
		return 0, false
	}
	tags.Each(func(tag uint32, value []byte) {
		if tag == localStartTag && len(value) == 8 {
			offset, found = int64(binary.BigEndian.Uint64(value)), true
		}
	})
	return offset, found
}
