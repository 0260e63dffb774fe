package parquetfile

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/firnlog/firn/table/columns"
)

func write(t *testing.T, w *Writer, rows *columns.Rows, times int) *parquet.File {
	t.Helper()
	var out bytes.Buffer
	var err error
	w.Begin(&out, map[string]string{"times": fmt.Sprint(times)})
	for range times {
		err = errors.Join(err, w.Write(rows))
	}
	err = errors.Join(err, w.End())
	file, openErr := parquet.OpenFile(bytes.NewReader(out.Bytes()), int64(out.Len()))
	if err != nil || openErr != nil {
		t.Fatal(err, openErr)
	}
	return file
}

func TestLargeValuesHaveNoBoundsAndRowGroupsGoByBytes(t *testing.T) {
	schema := columns.Raw(columns.Binary, columns.Binary)
	rows := columns.NewRows(schema, "t")
	rows.Add(&columns.Record{Value: make([]byte, rowGroupBytes/32)})
	w, _ := NewWriter(schema, "snappy")
	groups := write(t, w, rows, 33).Metadata().RowGroups
	if len(groups) != 2 {
		t.Fatalf("%d row groups", len(groups))
	}
	// An index of pages with empty bounds would make Spark pass over pages that a filter matches.
	value, offset := groups[1].Columns[1], groups[1].Columns[4]
	if value.MetaData.Statistics.MaxValue != nil || value.ColumnIndexOffset != 0 || offset.ColumnIndexOffset == 0 {
		t.Errorf("value: bounds of %d bytes, index at %d; offset: index at %d", len(value.MetaData.Statistics.MaxValue),
			value.ColumnIndexOffset, offset.ColumnIndexOffset)
	}
}

func TestEachFileOfAWriterHasItsColumnsInOrder(t *testing.T) {
	value := []byte(`{"z":"x","f":1.5,"l":[{"b":true},{"b":false}]}`)
	var sample columns.Sample
	sample.SeeFields(value)
	schema := sample.Extend(columns.Typed(columns.String))
	rows := columns.NewRows(schema, "t")
	rows.Add(&columns.Record{Value: value})
	for _, compression := range Compressions() {
		w, _ := NewWriter(schema, compression)
		for times := 1; times <= 3; times++ {
			file := write(t, w, rows, times)
			read, err := parquet.Read[struct {
				Z string  `parquet:"z,optional"`
				F float64 `parquet:"f,optional"`
				L []struct {
					B bool `parquet:"b,optional"`
				} `parquet:"l,optional,list"`
			}](file, file.Size())
			said, _ := file.Lookup("times")
			if err != nil || said != fmt.Sprint(len(read)) || fmt.Sprint(read[times-1]) != "{x 1.5 [{true} {false}]}" {
				t.Errorf("%s, file %s: %v, %v", compression, said, read, err)
			}
			for i, want := range []string{"z", "f", "l.list.element.b", "other"} {
				if got := strings.Join(file.Metadata().RowGroups[0].Columns[i].MetaData.PathInSchema, "."); got != want {
					t.Errorf("%s, file %s: column %d is %q", compression, said, i, got)
				}
			}
		}
	}
}

func TestAValueOfTheLibraryBeginsWithItsContent(t *testing.T) {
	for ours := range reflect.TypeFor[content]().Fields() {
		theirs, _ := reflect.TypeFor[parquet.Value]().FieldByName(ours.Name)
		if theirs.Type != ours.Type || theirs.Offset != ours.Offset {
			t.Errorf("the library has %+v, want %+v", theirs, ours)
		}
	}
}

// fastparquet and Spark 3.3 do not read all the delta encodings.
func TestFilesUseOnlyPlainAndDictionaryEncodings(t *testing.T) {
	value := []byte(`{"n":1,"f":1.5,"b":true,"t":"2013-01-01T10:15:00Z","s":"x","long":"more than sixteen bytes","l":[1]}`)
	var sample columns.Sample
	sample.SeeFields(value)
	for _, schema := range []columns.Schema{sample.Extend(columns.Typed(columns.String)), columns.Raw(columns.Binary, columns.String)} {
		rows := columns.NewRows(schema, "t")
		rows.Add(&columns.Record{Value: value})
		w, _ := NewWriter(schema, "zstd")
		for _, column := range write(t, w, rows, 1).Metadata().RowGroups[0].Columns {
			if len(column.MetaData.EncodingStats) == 0 {
				t.Errorf("%s has no page statistics", column.MetaData.PathInSchema)
			}
			for _, pages := range column.MetaData.EncodingStats {
				if pages.PageType == format.DataPageV2 || pages.Encoding != format.Plain && pages.Encoding != format.RLEDictionary {
					t.Errorf("%s has %s with %s", column.MetaData.PathInSchema, pages.PageType, pages.Encoding)
				}
			}
		}
	}
}
