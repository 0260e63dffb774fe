package consume

import (
	"bytes"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/records"
)

// FormatCSV is the value of --format for CSV, as in RFC 4180.
const FormatCSV = "csv"

const csvHeader = "topic,partition,offset,timestamp,key,value\n"

// newCSVOutput returns an Output that prints a header before the first record. A null key or value, and a missing
// timestamp, are empty fields without quotes.
func newCSVOutput() records.Output {
	header := csvHeader
	return func(dst []byte, _ *kgo.FetchPartition, record *kgo.Record) ([]byte, error) {
		dst, header = append(dst, header...), ""
		dst = append(append(dst, record.Topic...), ',')
		dst = append(strconv.AppendInt(dst, int64(record.Partition), 10), ',')
		dst = append(strconv.AppendInt(dst, record.Offset, 10), ',')
		if record.Timestamp.UnixMilli() != -1 {
			dst = record.Timestamp.UTC().AppendFormat(dst, "2006-01-02T15:04:05.000Z")
		}
		dst = appendCSVField(append(dst, ','), record.Key)
		return append(appendCSVField(append(dst, ','), record.Value), '\n'), nil
	}
}

func appendCSVField(dst, field []byte) []byte {
	if field == nil {
		return dst
	}
	dst = append(dst, '"')
	for part := range bytes.SplitAfterSeq(field, []byte{'"'}) {
		if dst = append(dst, part...); bytes.HasSuffix(part, []byte{'"'}) {
			dst = append(dst, '"')
		}
	}
	return append(dst, '"')
}
