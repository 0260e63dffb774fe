package tablefile

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/parquet-go/parquet-go"
)

// integration/tables has the files of other writers.
func TestParquetRowsBecomeJSON(t *testing.T) {
	type leg struct {
		Stops []string `parquet:"stops,list"`
	}
	type trip struct {
		ID    []byte          `parquet:"id"`
		At    time.Time       `parquet:"at,timestamp(millisecond)"`
		Price int64           `parquet:"price,decimal(2:10)"`
		Late  *bool           `parquet:"late"`
		Legs  []leg           `parquet:"legs,list"`
		Seats map[int32]int32 `parquet:"seats"`
	}
	var out bytes.Buffer
	if err := parquet.Write(&out, []trip{
		{[]byte{0xff}, time.UnixMilli(1500), -5, new(true), []leg{{[]string{"a", "b"}}, {}, {[]string{"c"}}}, map[int32]int32{1: -2}},
		{At: time.UnixMilli(-1)},
	}, parquet.MaxRowsPerRowGroup(1)); err != nil {
		t.Fatal(err)
	}
	const rows = `{"id":"/w==","at":"1970-01-01T00:00:01.5Z","price":-0.05,"late":true,"legs":[{"stops":["a","b"]},{"stops":[]},{"stops":["c"]}],"seats":{"1":-2}}
{"id":"","at":"1969-12-31T23:59:59.999Z","price":0.00,"late":null,"legs":[],"seats":{}}`
	file := out.String()
	for name, c := range map[string]textCase{
		"plain":         {content: file, rows: rows},
		"packed":        {content: packed(gzip.NewWriter, file), rows: rows},
		"binary fields": {content: file, options: Options{Fields: []string{"id"}}, rows: `["\xff"]` + "\n" + `[""]`},
		"cut off":       {content: file[:len(file)-9], told: "cut off or damaged"},
		"damaged":       {content: file[:4] + strings.Repeat("\x00", 40) + file[44:], told: "Parquet"},
	} {
		t.Run(name, c.run)
	}
}

func TestColumnsThatWereAddedToRecordsAreNamed(t *testing.T) {
	type scored struct {
		Key           []byte    `parquet:"key"`
		Value         []byte    `parquet:"value"`
		Partition     int32     `parquet:"partition"`
		Offset        int64     `parquet:"offset"`
		Timestamp     time.Time `parquet:"timestamp"`
		TimestampType int32     `parquet:"timestampType"`
		Score         int32     `parquet:"score"`
	}
	var out bytes.Buffer
	if err := parquet.Write(&out, []scored{{Value: []byte("v")}}); err != nil {
		t.Fatal(err)
	}
	textCase{content: out.String(), rows: "v", told: `["score"] are left out`}.run(t)
}
