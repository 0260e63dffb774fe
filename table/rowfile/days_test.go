package rowfile

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOverlappingDaysKeepFewFilesOpen(t *testing.T) {
	type header struct {
		Key   string `parquet:"key"`
		Value []byte `parquet:"value,optional"`
	}
	type exported struct {
		Key           []byte    `parquet:"key,optional"`
		Value         []byte    `parquet:"value,optional"`
		Partition     int32     `parquet:"partition"`
		Offset        int64     `parquet:"offset"`
		Timestamp     time.Time `parquet:"timestamp"`
		TimestampType int32     `parquet:"timestampType"`
		Headers       []header  `parquet:"headers,list"`
	}
	const count = 5 * maxOpenDays
	var want []*kgo.Record
	files := make([][]exported, count)
	for offset := range 50 * count {
		r := &kgo.Record{Value: [][]byte{nil, []byte("v"), bytes.Repeat([]byte{byte(offset)}, 5000)}[offset%3], Key: fmt.Append(nil, offset),
			Partition: 2, Offset: int64(offset), Timestamp: time.UnixMilli(int64(offset) - 100).UTC()}
		row := exported{r.Key, r.Value, r.Partition, r.Offset, r.Timestamp, 0, nil}
		if offset%7 == 0 {
			r.Headers, row.Headers = []kgo.RecordHeader{{Key: "a", Value: []byte("b")}, {Key: "c"}}, []header{{"a", []byte("b")}, {"c", nil}}
		}
		want, files[offset%count] = append(want, r), append(files[offset%count], row)
	}
	var names []string
	for directory := t.TempDir(); len(names) < count; {
		name := filepath.Join(directory, fmt.Sprint(len(names)))
		if err := parquet.WriteFile(name, files[len(names)]); err != nil {
			t.Fatal(err)
		}
		names = append(names, name)
	}
	r, err := OpenDays(names, OpenFile, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	var p Piece
	for err = r.Next(&p); err == nil; err = r.Next(&p) {
		r.Decode(&p, func(row *Row) error {
			row.Record.Timestamp = row.Record.Timestamp.UTC()
			if !reflect.DeepEqual(row.Record, want[0]) {
				t.Fatalf("got %.50v, want %.50v", row.Record, want[0])
			}
			want = want[1:]
			return nil
		})
		open := 0
		for _, d := range r.closers[0].(*days).waiting {
			if d.file != nil {
				open++
			}
		}
		if open > maxOpenDays {
			t.Fatalf("%d files are open", open)
		}
	}
	if err != io.EOF || len(want) > 0 {
		t.Errorf("%d records are missing: %v", len(want), err)
	}
}
