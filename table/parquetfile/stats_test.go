package parquetfile

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/firnlog/firn/table/columns"
)

func withIDs(schema columns.Schema, last *int) columns.Schema {
	for i := range schema {
		*last++
		schema[i].ID = *last
		withIDs(schema[i].Children, last)
	}
	return schema
}

// fileOf writes values into a table that has one field, v, with the id 1.
func fileOf(t *testing.T, column columns.Column, values ...string) (*parquet.File, Stats, *columns.Rows) {
	t.Helper()
	column.Name, column.Field = "v", "v"
	schema := withIDs(slices.Concat(columns.Schema{column}, columns.Typed(columns.String)), new(int))
	if err := schema.Check(); err != nil {
		t.Fatal(err)
	}
	rows := columns.NewRows(schema, "t")
	for _, value := range values {
		if err := rows.Add(&columns.Record{Value: []byte(`{"v":` + value + `}`)}); err != nil {
			t.Fatal(err)
		}
	}
	w, _ := NewWriter(schema, "none")
	return write(t, w, rows, 1), w.Stats(), rows
}

func TestEachTypeHasItsBoundsAndRejectsWhatItCannotHold(t *testing.T) {
	decimal := func(precision int) columns.Column {
		return columns.Column{Type: columns.Decimal, Precision: precision, Scale: 2}
	}
	long := strings.Repeat("a", boundBytes-1)
	for _, test := range []struct {
		column        columns.Column
		fit, misfit   string // separated by spaces
		parquet, want string
	}{
		{columns.Column{Type: columns.Int}, `-2 7`, `2147483648 1.5 "1"`, "int32 v", "feffffff 07000000"},
		{columns.Column{Type: columns.Float}, `-2 0.5`, `1e39`, "float v", "000000c0 0000003f"},
		{columns.Column{Type: columns.Boolean}, `true false`, `1`, "boolean v", "00 01"},
		{decimal(4), `-1.28 "12.8" 0 0.0e5 1200e-4`, `100 0.001 "x" "" 1e99999`, "int32 v (DECIMAL(4,2))", "80 0500"},
		{decimal(18), `1.28 1e2`, `1e16`, "int64 v (DECIMAL(18,2))", "0080 2710"},
		{decimal(38), `-0.01 1e20`, `1e36`, "fixed_len_byte_array(16) v (DECIMAL(38,2))", "ff 021e19e0c9bab2400000"},
		{columns.Column{Type: columns.Date}, `"1969-12-31" "1970-01-03"`, `3 "1970-02-30"`, "v (DATE)", "ffffffff 02000000"},
		{columns.Column{Type: columns.TimeOfDay}, `"00:00:00.000001"`, `"24:00:00"`, "TIME(isAdjustedToUTC=false,unit=MICROS)",
			"0100000000000000 0100000000000000"},
		{columns.Column{Type: columns.LocalTimestamp}, `"1970-01-01T00:00:00.001"`, `"1970-01-01T00:00:00Z"`,
			"TIMESTAMP(isAdjustedToUTC=false,unit=MICROS)", "e803000000000000 e803000000000000"},
		{columns.Column{Type: columns.Binary, Bounded: true}, `"AQ==" "\/w=="`, `"!"`, "binary v", "01 ff"},
		{columns.Column{Type: columns.String}, `"a"`, `1`, "binary v (STRING)", " "},
		{columns.Column{Type: columns.String, Bounded: true}, `"` + long + `é"`, `1`, "binary v (STRING)",
			fmt.Sprintf("%x %x", long, long[1:]+"b")},
	} {
		fit, misfit := strings.Fields(test.fit), strings.Fields(test.misfit)
		file, stats, rows := fileOf(t, test.column, slices.Concat(fit, misfit, []string{"null"})...)
		v, misfits := stats.Columns[0], rows.TakeMisfits()
		if got := fmt.Sprintf("%x %x", v.Lower, v.Upper); got != test.want || v.ID != 1 || v.Values != stats.Rows ||
			v.Nulls != int64(len(misfit)+1) || len(misfits) != 1 || misfits[0].Values != int64(len(misfit)) {
			t.Errorf("%s: bounds %s, %+v, misfits %+v", test.parquet, got, v, misfits)
		}
		if got := file.Schema().String(); !strings.Contains(got, test.parquet) {
			t.Errorf("want %s in %s", test.parquet, got)
		}
	}
}

func TestAMapHasFieldIDsAndTakesOnlyWholeObjects(t *testing.T) {
	file, stats, _ := fileOf(t, columns.MapOf(columns.Column{Type: columns.Int}),
		`{"a":1,"\u0062":null}`, `{}`, `null`, `{"a":1,"b":"x"}`, `{"a":1,"a":2}`)
	var ids []string
	for _, element := range file.Metadata().Schema[1:6] {
		ids = append(ids, fmt.Sprint(element.Name, "=", element.FieldID))
	}
	if got := strings.Join(ids, " "); got != "v=1 key_value=0 key=2 value=3 other=4" || stats.Columns[0].ID != 4 {
		t.Errorf("ids %s, statistics %+v", got, stats.Columns[0])
	}
	read, err := parquet.Read[struct {
		V     map[string]int32 `parquet:"v,optional"`
		Other string           `parquet:"other,optional"`
	}](file, file.Size())
	const want = `[{map[a:1 b:0] } {map[] } {map[] } {map[] {"v":{"a":1,"b":"x"}}} {map[] {"v":{"a":1,"a":2}}}]`
	if got := fmt.Sprint(read); err != nil || got != want {
		t.Errorf("%s, %v", got, err)
	}
}

func TestStatsCoverAllRowGroupsOfOneFileOnly(t *testing.T) {
	schema := columns.Schema{{Name: "n", Type: columns.Long, ID: 1}}
	w, _ := NewWriter(schema, "none")
	for _, test := range []struct {
		groups []int64 // 0 is null
		want   string
	}{{[]int64{0, 5, -1, 256}, "{4 [{1 4 1 ffffffffffffffff 0001000000000000}] map[]}"}, {[]int64{0}, "{1 [{1 1 1  }] map[]}"}} {
		w.Begin(new(bytes.Buffer), nil)
		for _, n := range test.groups {
			rows := columns.NewRows(schema, "")
			rows.Put(0, columns.Cell{Bits: uint64(n), Definition: uint8(min(n*n, 1))})
			rows.Count++
			w.held = rowGroupBytes
			w.Write(rows)
		}
		if err := w.End(); err != nil || fmt.Sprintf("%x", w.Stats()) != test.want {
			t.Errorf("%x, %v", w.Stats(), err)
		}
	}
}
