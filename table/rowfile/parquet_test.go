package rowfile

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/variant"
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
		"cut off":       {content: file[:len(file)-9], told: "truncated or corrupt"},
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
	textCase{content: out.String(), rows: "v", told: `["score"] are omitted`}.run(t)
}

func parquetOf[T any](t *testing.T, rows []T, options ...parquet.WriterOption) string {
	t.Helper()
	var out bytes.Buffer
	if err := parquet.Write(&out, rows, options...); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestTheChecksumOfADictionaryIsVerified(t *testing.T) {
	type row struct {
		City string `parquet:"city,dict"`
	}
	file := parquetOf(t, []row{{"Oslo"}})
	textCase{content: file, rows: `{"city":"Oslo"}`}.run(t)
	textCase{content: strings.Replace(file, "Oslo", "Osla", 1), told: "corrupt: crc32 checksum mismatch"}.run(t)
}

// sparing writes no bytes for an empty page, as some versions of parquet-java do.
type sparing struct{ compress.Codec }

func (s sparing) Encode(dst, src []byte) ([]byte, error) {
	if len(src) == 0 {
		return dst[:0], nil
	}
	return s.Codec.Encode(dst, src)
}

func TestAPageOfNullsMayHaveNoBytes(t *testing.T) {
	type row struct {
		Value *float32 `parquet:"value"`
	}
	for _, codec := range []compress.Codec{&parquet.Snappy, &parquet.Gzip, &parquet.Zstd, &parquet.Brotli, &parquet.Lz4Raw} {
		t.Run(codec.String(), textCase{content: parquetOf(t, []row{{}}, parquet.Compression(sparing{codec})), rows: `{"value":null}`}.run)
	}
}

func TestEncryptedParquetIsNamed(t *testing.T) {
	textCase{content: "PARE\x2a\x00\x00\x00\x91\xfe", told: "encrypted Parquet"}.run(t)
	textCase{content: "PARENT,n\nx,1\n", rows: `{"PARENT":"x","n":1}`}.run(t)
}

func TestUnknownParquetTypesAreNamed(t *testing.T) {
	type inner struct {
		Document []byte `parquet:"document"`
	}
	type row struct {
		N     int8  `parquet:"n"`
		Inner inner `parquet:"o"`
	}
	schema := parquet.NewSchema("", parquet.Group{"n": parquet.Int(8), "o": parquet.Group{"document": parquet.BSON()}})
	textCase{content: parquetOf(t, []row{{1, inner{[]byte{5}}}}, schema), rows: `{"n":1,"o":{"document":"BQ=="}}`,
		told: `column "o.document": the Parquet type BSON is not supported`}.run(t)
}

func TestTheEndOfADayIsNotItsStart(t *testing.T) {
	type row struct {
		At int64 `parquet:"at"`
	}
	schema := parquet.NewSchema("", parquet.Group{"at": parquet.Time(parquet.Microsecond)})
	textCase{content: parquetOf(t, []row{{0}, {secondsPerDay * 1e6}}, schema),
		rows: `{"at":"00:00:00"}` + "\n" + `{"at":"24:00:00"}`}.run(t)
}

// integration/tables has shredded variants.
func TestVariantsBecomeJSON(t *testing.T) {
	var names variant.MetadataBuilder
	value := variant.Encode(&names, variant.MakeObject([]variant.Field{{Name: "a", Value: variant.MakeArray([]variant.Value{
		variant.Null(), variant.Bool(true), variant.Int8(-1), variant.Float(0.1), variant.Decimal4(-5, 2), variant.Decimal16([16]byte{1, 1}, 1),
		variant.String(`é"`), variant.Binary([]byte{0xff}), variant.Date(1), variant.Time(1500000), variant.Timestamp(-1), variant.TimestampNTZNanos(1),
	})}}))
	_, metadata := names.Build()
	file := func(value []byte) string {
		var out bytes.Buffer
		w := parquet.NewWriter(&out, parquet.NewSchema("", parquet.Group{"v": parquet.Variant()}))
		w.WriteRows([]parquet.Row{{parquet.ByteArrayValue(metadata).Level(0, 0, 0), parquet.ByteArrayValue(value).Level(0, 0, 1)}})
		w.Close()
		return out.String()
	}
	textCase{content: file(value), rows: `{"v":{"a":[null,true,-1,0.1,-0.05,25.7,"é\"","/w==","1970-01-02","00:00:01.5",` +
		`"1969-12-31T23:59:59.999999Z","1970-01-01T00:00:00.000000001"]}}`}.run(t)
	textCase{content: file(value[:9]), told: "corrupt"}.run(t)

	shredded, _ := parquet.ShreddedVariant(parquet.Int(32))
	var out bytes.Buffer
	w := parquet.NewWriter(&out, parquet.NewSchema("", parquet.Group{"v": shredded}))
	both := parquet.Row{parquet.ByteArrayValue(metadata).Level(0, 0, 0), {}, {}}
	for name, v := range map[string]parquet.Value{"value": parquet.ByteArrayValue(value), "typed_value": parquet.Int32Value(1)} {
		leaf, _ := w.Schema().Lookup("v", name)
		both[leaf.ColumnIndex] = v.Level(0, 1, leaf.ColumnIndex)
	}
	w.WriteRows([]parquet.Row{both})
	w.Close()
	textCase{content: out.String(), told: "both a value and a typed value"}.run(t)
}

func TestTheTimestampsOfSparkCoverItsWholeRange(t *testing.T) {
	type row struct {
		At deprecated.Int96 `parquet:"at"`
	}
	var rows []row
	for _, micros := range []int64{-1, 9089380393200000000} {
		micros += 2_440_588 * secondsPerDay * 1e6 // overflows, as in Spark
		nanos := micros % (secondsPerDay * 1e6) * 1e3
		rows = append(rows, row{deprecated.Int96{uint32(nanos), uint32(nanos >> 32), uint32(micros / (secondsPerDay * 1e6))}})
	}
	textCase{content: parquetOf(t, rows),
		rows: `{"at":"1969-12-31T23:59:59.999999Z"}` + "\n" + `{"at":"290000-12-30T23:00:00Z"}`}.run(t)
}
