package consume

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
)

// forTerminal escapes the control characters of records, with which a producer could run commands in a terminal or
// hide output. It keeps those of the command line, and the colours.
func (c *Request) forTerminal(output records.Output) records.Output {
	layout, _ := records.Unescape(c.format) // nil if only kgo knows its escapes
	hasEscapes := cli.PrintableLines(string(layout)) != string(layout)
	if c.format == records.FormatText && !c.query.replacesOutput() || hasEscapes {
		return func(dst []byte, partition *kgo.FetchPartition, record *kgo.Record) ([]byte, error) {
			shown := *record
			shown.Key, shown.Value, shown.Headers = printable(record.Key), printable(record.Value), nil
			for _, h := range record.Headers {
				shown.Headers = append(shown.Headers, kgo.RecordHeader{Key: cli.Printable(h.Key), Value: printable(h.Value)})
			}
			return output(dst, partition, &shown)
		}
	}
	// The formats that print lengths or other encodings need the stored bytes.
	return func(dst []byte, partition *kgo.FetchPartition, record *kgo.Record) ([]byte, error) {
		line, err := output(nil, partition, record)
		return append(dst, printable(line)...), err
	}
}

func printable(data []byte) []byte {
	if data == nil {
		return nil
	}
	return []byte(cli.PrintableLines(string(data)))
}
