package rowfile

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestLargeTextTakesLittleMemory(t *testing.T) {
	const size = 4 << 20
	for name, c := range map[string]textCase{
		"a long array":            {content: `{"a":[` + strings.Repeat("0,", size/2) + "0]}", options: Options{Fields: []string{"b"}}, rows: `[""]`},
		"many cells":              {content: "a,b\n1,2\n" + strings.Repeat("x,", size/2) + "\n", rows: `{"a":1,"b":2}`, told: "line 3: the table has 2"},
		"many columns":            {content: strings.Repeat("x,", maxColumns) + "x\n", options: Options{Format: CSV}, told: "more than 65536 columns"},
		"blank lines after JSON":  {content: "{}\n" + strings.Repeat("\n", size) + "{}", rows: "{}", told: "lines in a row are empty"},
		"blank lines after a row": {content: "a,b\n1,2\n" + strings.Repeat("\n", size), rows: `{"a":1,"b":2}`, told: "lines in a row are empty"},
	} {
		t.Run(name, func(t *testing.T) {
			if bytes := allocated(func() { c.run(t) }); bytes > 16*size {
				t.Errorf("%d MiB were allocated", bytes>>20)
			}
		})
	}
}

func TestALongHeaderDoesNotInflateAPiece(t *testing.T) {
	const name = 64 << 10
	r, err := Open(strings.NewReader("id,"+strings.Repeat("n", name)+"\n"+strings.Repeat("1,2\n", pieceRows)), Options{Format: CSV})
	if err != nil {
		t.Fatal(err)
	}
	if p := new(Piece); r.Next(p) != nil || p.Len()*name > 8<<20 {
		t.Errorf("a piece has %d rows of %d KiB", p.Len(), name>>10)
	}
}

func TestASinkLineWithManyCommasTakesLittleMemory(t *testing.T) {
	value := strings.Repeat(",", 1<<20)
	line, record := []byte("YQ==,"+value+",7,5"), new(kgo.Record)
	c := &cells{columns: []string{"key", "value", "offset", "timestamp"}, rawValue: true}
	var err error
	if bytes := allocated(func() { err = c.read(line, record) }); bytes > 1<<20 {
		t.Errorf("%d MiB were allocated", bytes>>20)
	}
	if err != nil || string(record.Key) != "a" || string(record.Value) != value || record.Timestamp.UnixMilli() != 5 {
		t.Errorf("got the key %q, %d bytes and %v: %v", record.Key, len(record.Value), record.Timestamp, err)
	}
}

func TestARowWithTooManyHeadersTakesLittleMemory(t *testing.T) {
	envelopes := Options{Sink: SinkLayouts()[1], SinkRows: Envelopes}
	many := func(header string) string { return strings.Repeat(header+",", 1<<19) + header }
	for name, c := range map[string]struct {
		row     string
		options Options
	}{
		"a list":    {row: `{"value":1,"headers":[` + many(`{"key":""}`) + `]}`, options: envelopes},
		"an object": {row: `{"value":1,"headers":{` + many(`"a":"b"`) + `}}`, options: envelopes},
		"cells": {row: "YQ==," + strings.Repeat("YQ==:YQ==;", 1<<19),
			options: Options{Sink: SinkLayouts()[1], Columns: []string{"value", "headers"}, Base64: []string{"value"}}},
		"firn's dump": {row: `{"topic":"t","offset":0,"timestamp_type":"create","key":"","value":"","headers":[` + many(`{"key":""}`) + `]}`},
		"kcat's dump": {row: `{"topic":"t","offset":0,"tstype":"create","key":"","payload":"","headers":[` + many(`"a","b"`) + `]}`},
	} {
		t.Run(name, func(t *testing.T) {
			bytes := allocated(func() {
				in := strings.NewReader(c.row + "\n")
				open := func() (*Reader, error) { return OpenSink(in, nil, nil, "o-0-0", c.options) }
				if c.options.Sink == nil {
					open = func() (*Reader, error) { return Open(in, Options{Format: JSONLines, Dumps: RequireDumps}) }
				}
				r, err := open()
				rows, err := describeRows(r, err, func(*Row) string { return "a record" })
				if len(rows) == 0 || !strings.HasPrefix(rows[0], "bad 1: it has more than 65536 headers") {
					t.Errorf("got %q, %v", rows, err)
				}
			})
			if bytes > 10*uint64(len(c.row)) {
				t.Errorf("%d MiB were allocated", bytes>>20)
			}
		})
	}
}
