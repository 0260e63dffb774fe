package rowfile

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kgo"
)

func testdata(t testing.TB, name string) string {
	t.Helper()
	content, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func zstdWriter(w io.Writer) *zstd.Encoder {
	encoder, _ := zstd.NewWriter(w, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<16))
	return encoder
}

// describeRows describes each row of a Reader that was just opened, and returns the error that ended them, if any.
func describeRows(r *Reader, err error, describe func(*Row) string) (rows []string, _ error) {
	if err != nil {
		return nil, err
	}
	defer r.Close()
	for p := new(Piece); err == nil; {
		if err = r.Next(p); err == io.EOF {
			return rows, nil
		} else if err == nil {
			err = r.Decode(p, func(row *Row) error {
				if row.Err != nil {
					rows = append(rows, fmt.Sprintf("bad %d: %v", row.Number, row.Err))
				} else {
					rows = append(rows, describe(row))
				}
				return nil
			})
		}
	}
	return rows, err
}

func numberedRows(content string, options Options) ([]string, error) {
	r, err := Open(strings.NewReader(content), options)
	return describeRows(r, err, func(row *Row) string { return fmt.Sprintf("%d %s", row.Number, row.Text) })
}

func quoted(data []byte) string {
	if data == nil {
		return "null"
	}
	return fmt.Sprintf("%q", data)
}

func contentText(record *kgo.Record) string {
	text := quoted(record.Key) + " " + quoted(record.Value)
	for _, header := range record.Headers {
		text += " " + header.Key + "=" + quoted(header.Value)
	}
	return text
}

func fieldsText(row *Row) (text string) {
	for _, field := range row.Fields {
		text += " " + quoted(field)
	}
	return text
}

// recordText describes the content of a row's record, and its fields.
func recordText(row *Row) string {
	if !bytes.Equal(row.Value, row.Record.Value) || (row.Value == nil) != (row.Record.Value == nil) {
		return "Row.Value is not the record's value"
	}
	return contentText(row.Record) + fieldsText(row)
}

// expectRows compares rows with the lines of want, of which those for bad rows need only be a prefix.
func expectRows(t *testing.T, rows []string, err error, want, wantErr string) {
	t.Helper()
	wanted := strings.FieldsFunc(want, func(c rune) bool { return c == '\n' })
	same := len(rows) == len(wanted)
	for i := 0; same && i < len(rows); i++ {
		same = rows[i] == wanted[i] || strings.HasPrefix(wanted[i], "bad ") && strings.HasPrefix(rows[i], wanted[i])
	}
	if !same || (err == nil) != (wantErr == "") || err != nil && !strings.Contains(err.Error(), wantErr) {
		t.Errorf("got\n%.3000s\n%v\nwant\n%.3000s\n%s", strings.Join(rows, "\n"), err, want, wantErr)
	}
}

func allocated(work func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}
