package typed

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/parquetfile"
	"github.com/firnlog/firn/table/typed/typedtest"
)

type object = map[string]any

const subject = "t-value"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func equal[T comparable](t testing.TB, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("\n got %v\nwant %v", got, want)
	}
}

// table is a registry and the columns of the topic "t".
type table struct {
	typedtest.Registry
	options Options
	plain   bool // it never changes a type
	columns columns.Schema
	misfits string // of the last write
}

func (tb *table) decoder() *Decoder {
	return NewSchemas(&tb.Registry).Decoder(context.Background(), tb.options)
}

// plan adds the columns for a sample, stores them as JSON, and describes them.
func (tb *table) plan(values ...string) string {
	sample := NewSchemas(&tb.Registry).Sample(context.Background(), tb.options)
	for _, value := range values {
		must(sample.Decode(&columns.Record{Value: []byte(value)}))
	}
	if tb.columns == nil {
		tb.columns = columns.Typed(columns.String)
	}
	stored := must(json.Marshal(tb.columns.Merge(must(sample.Fields("t")), !tb.plain)))
	tb.columns = nil
	must(0, json.Unmarshal(stored, &tb.columns))
	must(0, tb.columns.Check())
	return describe(tb.columns)
}

func describe(schema columns.Schema) string {
	var parts []string
	for _, c := range schema {
		switch part := c.Name + ":" + string(c.Type); {
		case c.Holds != "":
		case c.Type == columns.Decimal:
			parts = append(parts, fmt.Sprintf("%s(%d,%d)", part, c.Precision, c.Scale))
		case len(c.Children) > 0:
			parts = append(parts, part+"<"+describe(c.Children)+">")
		default:
			parts = append(parts, part)
		}
	}
	return strings.Join(parts, " ")
}

// write returns the rows that values have in a Parquet file: the JSON of the fields' columns, and "other" if it is set.
func (tb *table) write(values ...string) string {
	rows, decoder := columns.NewRows(tb.columns, "t"), tb.decoder()
	for _, value := range values {
		must(0, rows.Add(&must(decoder.Decode(&columns.Record{Value: []byte(value)})).Record))
	}
	tb.misfits = ""
	for _, misfit := range rows.TakeMisfits() {
		tb.misfits = strings.TrimSpace(fmt.Sprintf("%s %s=%d", tb.misfits, misfit.Field, misfit.Values))
	}
	var lines []string
	for _, row := range throughParquet(tb.columns, rows) {
		var cells []string
		for _, c := range tb.columns {
			if c.Holds == "" {
				cells = append(cells, string(row[c.Name]))
			}
		}
		var other string
		must(0, json.Unmarshal(row["other"], &other))
		lines = append(lines, strings.TrimSpace(strings.Join(cells, " ")+" "+other))
	}
	return strings.Join(lines, "\n")
}

// ReadParquet visits the rows of a file as JSON. TestMain sets it.
var ReadParquet func(file []byte, visit func(row []byte) error) error

func throughParquet(schema columns.Schema, rows *columns.Rows) (read []map[string]json.RawMessage) {
	var file bytes.Buffer
	writer := must(parquetfile.NewWriter(schema, "none"))
	writer.Begin(&file, nil)
	must(0, writer.Write(rows))
	must(0, writer.End())
	must(0, ReadParquet(file.Bytes(), func(row []byte) error {
		read = append(read, nil)
		return json.Unmarshal(row, &read[len(read)-1])
	}))
	return read
}

func (tb *table) rejects(t testing.TB, value, reason string) {
	t.Helper()
	if _, err := tb.decoder().Decode(&columns.Record{Value: []byte(value)}); err == nil || EndsRun(err) || !strings.Contains(err.Error(), reason) {
		t.Errorf("%.40q: got %v, want a dead letter with %q", value, err, reason)
	}
}
