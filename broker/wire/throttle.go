package wire

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// RaiseThrottle raises the throttle time of an encoded response to at least wait, by patching the frame, which another
// broker may have encoded. If the response is empty or has no such field at a known position, only the result of
// Throttle changes.
func (r *Response) RaiseThrottle(key, version int16, wait time.Duration) {
	r.throttleMs = max(r.throttleMs, int32(min((wait+time.Millisecond-1).Milliseconds(), math.MaxInt32)))
	at := int(r.throttleAt)
	if at == 0 {
		at = throttlePosition(key, version)
	}
	if at == 0 || len(r.chunks) == 0 || len(r.chunks[0].Bytes) < at+sizeInt32 {
		return
	}
	field := r.chunks[0].Bytes[at:]
	r.throttleMs = max(r.throttleMs, int32(binary.BigEndian.Uint32(field)))
	binary.BigEndian.PutUint32(field, uint32(r.throttleMs))
}

// throttlePosition returns the position of throttle_time_ms in the response frames of an API version. It returns 0
// unless that field is the first in the body or, for OffsetDelete, follows the error code.
func throttlePosition(key, version int16) int {
	body := kmsg.ResponseForKey(key)
	throttling, ok := body.(kmsg.SetThrottleResponse)
	if !ok {
		return 0
	}
	const mark = 0x7a7b7c7d
	body.SetVersion(version)
	throttling.SetThrottle(mark)
	at := 0
	if key == KeyOffsetDelete {
		at = sizeInt16 // its error code comes first
	}
	if empty := body.AppendTo(nil); len(empty) < at+sizeInt32 || binary.BigEndian.Uint32(empty[at:]) != mark {
		return 0
	}
	if body.IsFlexible() {
		at++ // the tagged fields of the header
	}
	return responseHeaderSize + at
}
