package schema

import (
	"fmt"
	"strings"
	"time"
)

// The JSON of Frame.Written decides the hashes in indexes and erasures. The golden file of internal/query/term pins it.

// appendWrittenTime appends an Avro date or timestamp as a list of its stored number and its time in UTC, so that both
// find it. It returns nil for other values.
func appendWrittenTime(dst []byte, logical string, leaf any) []byte {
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
