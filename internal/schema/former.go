package schema

import (
	"fmt"
	"strings"
	"time"
)

// DecodeFormer is like Decode, for an erasure that release 0.8 has ordered. Its list has hashes of this JSON: unions
// have no tags, bytes are base64, Protobuf fields that are not in the message are left out, and an Avro date or
// timestamp is a list of its number and its time. A golden file of internal/query/term pins it.
func (w *Writer) DecodeFormer(frame Frame) (Decoded, error) {
	frame.former = true
	return w.decodeWith(frame, w.former)
}

// appendFormerTime appends an Avro date or timestamp as a list of its stored number and its time in UTC, so that both
// find it. It returns nil for other values.
func appendFormerTime(dst []byte, logical string, leaf any) []byte {
	const secondsPerDay = 24 * 60 * 60
	var moment time.Time
	days, _ := leaf.(int32)
	units, _ := leaf.(int64)
	switch strings.TrimPrefix(logical, "local-") {
	case "date":
		moment = time.Unix(int64(days)*secondsPerDay, 0)
	case "timestamp-millis":
		moment = time.UnixMilli(units)
	case "timestamp-micros":
		moment = time.UnixMicro(units)
	case "timestamp-nanos":
		moment = time.Unix(0, units)
	default:
		return nil
	}
	return append(moment.UTC().AppendFormat(fmt.Appendf(dst, `[%d,"`, leaf), time.RFC3339Nano), `"]`...)
}
