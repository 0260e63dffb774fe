package logical

import (
	"testing"
	"time"

	"github.com/twmb/avro"
)

func TestConnectTypesTakePrecedenceWhereTheySuitTheEncoding(t *testing.T) {
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":64,"scale":2,"connect.name":"org.apache.kafka.connect.data.Decimal"`
	for text, want := range map[string]Type{
		`{"type":"long","logicalType":"local-timestamp-nanos"}`:         {Kind: LocalTimestamp, Unit: time.Nanosecond},
		`{"type":"int","connect.name":"io.debezium.time.Date"}`:         {Kind: Date, Unit: Day},
		`{"type":"string","connect.name":"io.debezium.time.Date"}`:      {},
		`{"type":"string","connect.name":"io.debezium.time.IsoTime"}`:   {Kind: TimeOfDay},
		`{"type":"int","logicalType":"date","connect.name":"shop.Day"}`: {Kind: Date, Unit: Day},
		decimal + `}`: {Kind: Decimal, Precision: 64, Scale: 2},
		decimal + `,"connect.parameters":{"scale":"2"}}`: {Kind: Decimal, Precision: 38, Scale: 2},
	} {
		if got := OfAvro(avro.MustParse(text).Root()); got != want {
			t.Errorf("%s: %+v, want %+v", text, got, want)
		}
	}
}

func TestPartialDatesAndTimesOutOfRangeHaveNoCount(t *testing.T) {
	for _, c := range []struct {
		kind   Kind
		fields []int64
		want   int64 // -1 if invalid
	}{
		{Date, []int64{1970, 2, 1}, 31},
		{Date, []int64{0, 2, 1}, -1},
		{Date, []int64{2026, 2, 30}, -1},
		{TimeOfDay, []int64{0, 1, 0, 5}, 60_000_000_005},
		{TimeOfDay, []int64{24, 0, 0, 0}, -1},
	} {
		got, valid := Type{Kind: c.kind}.Count(func(i int) int64 { return c.fields[i] })
		if valid != (c.want >= 0) || valid && got != c.want {
			t.Errorf("%s %v: %d, %t", c.kind, c.fields, got, valid)
		}
	}
}
