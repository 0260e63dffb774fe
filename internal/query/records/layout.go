package records

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// layoutInput reads records with a kgo percent layout.
type layoutInput struct {
	reader *kgo.RecordReader
	verbs  string // the layout with escaped percent signs (%%) removed, so that it can be searched for verbs
	exact  bool   // the input is not converted to UTF-8, because the layout has length verbs or a delimiter was given
	read   int64
	note   func(text string)
}

func newLayoutInput(in io.Reader, layout string, form TextForm, note func(text string)) (*layoutInput, error) {
	l := &layoutInput{verbs: strings.ReplaceAll(layout, "%%", ""), note: note}
	l.exact = form.Delimiter != nil || strings.Contains(l.verbs, "%K") || strings.Contains(l.verbs, "%V") ||
		strings.Contains(l.verbs, "%T")
	if !l.exact {
		in = liveText(in)
	}
	var err error
	if l.reader, err = kgo.NewRecordReader(in, layout); err != nil {
		return nil, fmt.Errorf("layout %q: %w", layout, err)
	}
	return l, nil
}

func (l *layoutInput) Next() (*kgo.Record, error) {
	// kgo reads an empty field as nil, and leaves a field without a verb unchanged. A sentinel distinguishes the two.
	unread := []byte{0}
	record := &kgo.Record{Partition: AnyPartition, Key: unread, Value: unread}
	err := l.reader.ReadRecordInto(record)
	if errors.Is(err, io.EOF) {
		return nil, io.EOF
	}
	if err != nil {
		return nil, fmt.Errorf("record %d does not match the layout: %w", l.read+1, err)
	}
	l.read++
	if l.read == 1 && !l.exact && bytes.HasSuffix(record.Value, []byte("\r")) {
		l.note(`the first value ends with a carriage return, which is sent: if it belongs to the line end, the layout is ` +
			`to end with \r\n`)
	}
	verbsOfHeaders := strings.Count(l.verbs, "%v")
	for _, field := range []*[]byte{&record.Key, &record.Value} {
		switch {
		case len(*field) == 1 && &(*field)[0] == &unread[0]:
			*field = nil
		case *field == nil:
			*field = []byte{}
		}
	}
	if record.Value != nil {
		verbsOfHeaders--
	}
	for i := range record.Headers {
		if header := &record.Headers[i]; header.Value == nil && verbsOfHeaders > 0 {
			header.Value = []byte{}
		}
	}
	return record, nil
}

// NewLayoutOutput returns an Output that formats records with a kgo percent layout. The parameter null is the
// placeholder to print for a null key or value. Length verbs then print the placeholder's length, so that
// length-prefixed output stays parseable.
func NewLayoutOutput(layout string, null []byte) (Output, error) {
	formatter, err := kgo.NewRecordFormatter(layout)
	if err != nil {
		return nil, fmt.Errorf("layout %q: %w", layout, err)
	}
	return func(dst []byte, partition *kgo.FetchPartition, record *kgo.Record) ([]byte, error) {
		if null != nil && (record.Key == nil || record.Value == nil) {
			shown := *record
			shown.Key, shown.Value = orNull(record.Key, null), orNull(record.Value, null)
			record = &shown
		}
		return formatter.AppendPartitionRecord(dst, partition, record), nil
	}, nil
}
