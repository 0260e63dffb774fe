package records

import (
	"bytes"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/jsonscan"
)

// TimeLayout is the form of a record's timestamp in CSV, in UTC.
const TimeLayout = "2006-01-02T15:04:05.000Z"

const csvHeader = "topic,partition,offset,timestamp,key,value\n"

// NewCSVOutput returns an Output for RFC 4180 that prints a header before the first record. A null key or value, and a
// missing timestamp, are empty fields without quotes. For raw, see AppendCSVText.
func NewCSVOutput(raw bool) Output {
	header := csvHeader
	return func(dst []byte, _ *kgo.FetchPartition, record *kgo.Record) ([]byte, error) {
		dst, header = append(dst, header...), ""
		if !raw && isFormula([]byte(record.Topic)) {
			dst = append(dst, '\'')
		}
		dst = append(append(dst, record.Topic...), ',')
		dst = append(strconv.AppendInt(dst, int64(record.Partition), 10), ',')
		dst = append(strconv.AppendInt(dst, record.Offset, 10), ',')
		if record.Timestamp.UnixMilli() != -1 {
			dst = record.Timestamp.UTC().AppendFormat(dst, TimeLayout)
		}
		dst = AppendCSVText(append(dst, ','), record.Key, raw)
		return append(AppendCSVText(append(dst, ','), record.Value, raw), '\n'), nil
	}
}

// AppendCSVText appends a quoted field, or nothing for nil. Unless raw is true, text that a spreadsheet would run as a
// formula gets a leading apostrophe.
func AppendCSVText(dst, text []byte, raw bool) []byte {
	if text == nil {
		return dst
	}
	dst = append(dst, '"')
	if !raw && isFormula(text) {
		dst = append(dst, '\'')
	}
	for part := range bytes.SplitAfterSeq(text, []byte{'"'}) {
		dst = append(dst, part...)
		if bytes.HasSuffix(part, []byte{'"'}) {
			dst = append(dst, '"')
		}
	}
	return append(dst, '"')
}

// isFormula ignores leading white space, which some spreadsheets trim. A negative number is not a formula.
func isFormula(text []byte) bool {
	switch jsonscan.ByteAt(text, jsonscan.SkipSpace(text, 0)) {
	case '=', '+', '@':
		return true
	case '-':
		return jsonscan.SkipNumber(text, 0) != len(text)
	}
	return false
}
