package produce

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/records"
)

// syncReport is the default --output-format with --sync.
const syncReport = `partition %p offset %o\n`

// reportJSON is an acknowledged record as one JSON line.
type reportJSON struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Timestamp int64  `json:"timestamp"`
}

// report prints acknowledged records in the --output-format. A nil *report prints nothing.
type report struct {
	out    *bufio.Writer
	append records.Output
	line   []byte
}

// newReport parses --output-format. It returns nil for an empty format.
func newReport(out io.Writer, format string) (*report, error) {
	r := &report{out: bufio.NewWriter(out)}
	switch {
	case format == "":
		return nil, nil
	case format == records.FormatJSON || format == records.FormatJSONLines:
		r.append = func(dst []byte, _ *kgo.FetchPartition, record *kgo.Record) ([]byte, error) {
			line, err := json.Marshal(reportJSON{record.Topic, record.Partition, record.Offset, record.Timestamp.UnixMilli()})
			return append(append(dst, line...), '\n'), err
		}
		return r, nil
	case !strings.Contains(format, "%"):
		return nil, fmt.Errorf("unknown --output-format %q: use json or a percent layout such as '%%p %%o\\n'", format)
	}
	var err error
	r.append, err = records.NewLayoutOutput(format, nil)
	return r, err
}

func (r *report) print(record *kgo.Record) (err error) {
	if r == nil {
		return nil
	}
	if r.line, err = r.append(r.line[:0], &kgo.FetchPartition{}, record); err != nil {
		return err
	}
	_, err = r.out.Write(r.line)
	return err
}

func (r *report) flush() error {
	if r == nil {
		return nil
	}
	return r.out.Flush()
}

// produceSummary holds the totals that `firn produce` prints when it ends.
type produceSummary struct {
	Topics  []string `json:"topics"`
	Records int64    `json:"records"` // number of acknowledged records
	Bytes   int64    `json:"bytes"`   // size of the acknowledged keys, values and headers
	Failed  int64    `json:"failed"`
	Unknown int64    `json:"unknown"` // records still in flight when the command gave up
	Seconds float64  `json:"seconds"`
	// Transaction is the outcome: committed, aborted or unknown. It is empty without a transaction.
	Transaction string `json:"transaction,omitempty"`
}

func (s *produceSummary) WriteText(w io.Writer) error {
	text := fmt.Sprintf("produced %s (%s)", human.Count(int(s.Records), "record"), human.Bytes(s.Bytes))
	switch len(s.Topics) {
	case 0:
	case 1:
		text += " to " + s.Topics[0]
	default:
		text += fmt.Sprintf(" to %d topics", len(s.Topics))
	}
	text += fmt.Sprintf(" in %.2f s", s.Seconds)
	if s.Failed > 0 {
		text += fmt.Sprintf(", %d failed", s.Failed)
	}
	if s.Unknown > 0 {
		text += fmt.Sprintf(", %d unacknowledged", s.Unknown)
	}
	switch s.Transaction {
	case transactionCommitted:
		text += ", in a transaction that was committed"
	case transactionAborted:
		text += ", in a transaction that was aborted"
	case transactionUnknown:
		text += ", in a transaction that the cluster may or may not have committed"
	}
	_, err := fmt.Fprintln(w, text)
	return err
}
