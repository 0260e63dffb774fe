package rowfile

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/gzip"
)

const syncMarker = "0123456789abcdef"

func avroCodecs() []string { return []string{"null", "deflate", "snappy", "zstandard", "bzip2"} }

func long(n int) string        { return string(binary.AppendVarint(nil, int64(n))) }
func sized(text string) string { return long(len(text)) + text }

func avroHeader(schema, codec string) string {
	return avroMagic + long(2) + sized("avro.schema") + sized(schema) + sized("avro.codec") + sized(codec) + long(0) + syncMarker
}

func avroBlock(count int, data string) string { return long(count) + sized(data) + syncMarker }

func avroOf(schema string, rows ...string) string {
	return avroHeader(schema, "null") + avroBlock(len(rows), strings.Join(rows, ""))
}

func deflated(data string) string {
	return packed(func(w io.Writer) *flate.Writer { f, _ := flate.NewWriter(w, flate.BestSpeed); return f }, data)
}

func TestAvroFilesOfApacheComeBack(t *testing.T) {
	want, cache := testdata(t, "trips.jsonl"), new(Cache)
	for _, codec := range avroCodecs() {
		file := testdata(t, "trips-"+codec+".avro")
		t.Run(codec, textCase{content: file, rows: want, options: Options{Cache: cache}}.run)
		t.Run(codec+" in gzip", textCase{content: packed(gzip.NewWriter, file), rows: want, options: Options{Cache: cache}}.run)
		r, err := Open(iotest.OneByteReader(strings.NewReader(file)), Options{})
		rows, err := describeRows(r, err, func(row *Row) string { return string(row.Value) })
		expectRows(t, rows, err, want, "")
		if r.Format != Avro || r.Unit() != "row" {
			t.Errorf("the format is %s, in units of a %s", r.Format, r.Unit())
		}
	}
}

func TestAvroBytesAreRawFields(t *testing.T) {
	r, err := Open(strings.NewReader(testdata(t, "capture.avro")), Options{
		Fields: []string{"Body", "properties.id", "SequenceNumber", "day"}, Constants: []Constant{{Name: "day", Text: []byte("1")}},
	})
	rows, err := describeRows(r, err, func(row *Row) string { return fieldsText(row) })
	expectRows(t, rows, err, ` "{\"n\":1}" "AAAA" "0" "1"
 "\x00\xff\n" "\xff" "1" "1"
 "" "7" "2" "1"
 null null "3" "1"`, "")
}

func TestAvroContainersOfEveryShapeAreRead(t *testing.T) {
	const named = `{"type":"record","name":"r","fields":[{"name":"a","type":"string"}]}`
	large := strings.Repeat("x", usualBlockBytes)
	metadata := sized("other") + sized("x") + sized("avro.schema") + sized(`"int"`)
	for name, c := range map[string]textCase{
		"no block":       {content: avroHeader(named, "deflate")},
		"an empty block": {content: avroOf(`"int"`) + avroBlock(1, long(3)), rows: "3"},
		"no codec, and a sized map": {
			content: avroMagic + long(-2) + sized(metadata) + long(0) + syncMarker + avroBlock(1, long(3)), rows: "3",
		},
		"rows without bytes": {content: avroOf(`"null"`, "", ""), rows: "null\nnull"},
		"bytes":              {content: avroOf(`"bytes"`, sized("\xff"), sized("")), rows: `"/w=="` + "\n" + `""`},
		"a large block":      {content: avroHeader(`"string"`, "deflate") + avroBlock(1, deflated(sized(large))), rows: `"` + large + `"`},
		"a string that is not UTF-8": {
			content: avroOf(named, sized("\xff"), sized("b")), rows: `{"a":"b"}`, told: "row 1: a string has bytes that are not UTF-8",
		},
		"directories": {
			content: avroOf(named, sized("b")), rows: `{"a":"b","day":1}`,
			options: Options{Constants: []Constant{{Name: "day", Text: []byte("1"), Type: Number}}},
		},
		"xz":             {content: avroHeader(named, "xz"), told: `the codec "xz" is not supported: rewrite`},
		"a wrong schema": {content: avroHeader(`"nothing"`, "null"), told: `the schema: unknown type "nothing"`},
	} {
		t.Run(name, c.run)
	}
}

func TestAvroDamageNamesItsPlaceAfterTheGoodBlocks(t *testing.T) {
	start := avroOf(`"string"`, sized("a"), sized("b"))
	for reason, block := range map[string]string{
		"the file is truncated":                                avroBlock(1, sized("c"))[:10],
		"the file is corrupt: the block does not end with":     with(avroBlock(1, sized("c")), "abc", "xyz"),
		"the file is corrupt: a count or length is negative":   start,
		"the file is corrupt: 2 bytes follow the block's last": avroBlock(1, sized("c")+sized("d")),
		"its row 2 cannot be decoded":                          avroBlock(2, sized("c")+long(9)),
	} {
		rows, err := numberedRows(start+block, Options{})
		expectRows(t, rows, err, `1 "a"`+"\n"+`2 "b"`, fmt.Sprintf("after row 2: block 2, at byte %d: %s", len(start), reason))
	}
	file := []byte(testdata(t, "trips-snappy.avro"))
	file[len(file)-len(syncMarker)-1]++
	if rows, err := numberedRows(string(file), Options{}); len(rows) != 8 || err == nil || !strings.Contains(err.Error(), "wrong checksum") {
		t.Errorf("%d rows, %v", len(rows), err)
	}
}

func TestAvroThatIsCutAnywhereKeepsItsWholeBlocks(t *testing.T) {
	options := Options{Cache: new(Cache)}
	for _, codec := range []string{"null", "deflate"} {
		file := testdata(t, "trips-"+codec+".avro")
		all, _ := numberedRows(file, options)
		marker := file[len(file)-len(syncMarker):]
		for size := len(avroMagic); size < len(file); size++ {
			rows, err := numberedRows(file[:size], options)
			if blocks := max(strings.Count(file[:size], marker)-1, 0); !slices.Equal(rows, all[:4*blocks]) {
				t.Fatalf("%s, %d bytes: %d rows from %d blocks", codec, size, len(rows), blocks)
			}
			// A file that ends after a block is valid.
			if (err == nil) != strings.HasSuffix(file[:size], marker) || err != nil && !strings.Contains(err.Error(), "truncated") {
				t.Fatalf("%s, %d bytes: %v", codec, size, err)
			}
		}
	}
}

func TestAvroBeyondALimitIsRejectedWithLittleMemory(t *testing.T) {
	const list = `{"type":"record","name":"r","fields":[{"name":"next","type":["null","r"]}]}`
	zeros := strings.Repeat("\x00", maxAvroBlockBytes+1)
	ints := func(codec string) string { return avroHeader(`"int"`, codec) }
	for name, c := range map[string]struct{ file, told string }{
		"a stored block":      {ints("null") + long(1) + long(maxAvroBlockBytes+1), "block is larger than 64 MiB"},
		"a length that lies":  {ints("null") + long(1) + long(maxAvroBlockBytes), "truncated"},
		"deflate":             {ints("deflate") + avroBlock(1, deflated(zeros)), "block is larger than 64 MiB"},
		"zstandard":           {ints("zstandard") + avroBlock(1, packed(zstdWriter, zeros)), "block is larger than 64 MiB"},
		"a zstandard window":  {ints("zstandard") + avroBlock(1, "\x28\xb5\x2f\xfd\x00\x90\x09\x00\x00\x02"), "window size"},
		"snappy":              {ints("snappy") + avroBlock(1, "\x80\x80\x80\x40crc."), "block is larger than 64 MiB"},
		"snappy that lies":    {ints("snappy") + avroBlock(1, "\x80\x80\x80\x20crc."), "cannot be decompressed"},
		"a count of rows":     {avroHeader(`"null"`, "null") + avroBlock(1<<40, ""), "too many values for its 0 bytes"},
		"a count of elements": {avroOf(`{"type":"array","items":"null"}`, long(1<<21)+long(0)), "too large"},
		"nested values":       {avroOf(list, strings.Repeat(long(1), 1000)+long(0)), "nested too deeply"},
		"a schema":            {avroMagic + long(1) + sized("avro.schema") + long(maxAvroSchemaBytes+1), "schema is larger than 1 MiB"},
		"a nested schema": {
			avroHeader(strings.Repeat(`{"type":"array","items":`, 500)+`"int"`+strings.Repeat("}", 500), "null"), "the schema: ",
		},
		"a costly schema": {avroHeader("["+strings.Repeat("{},", 100_000)+"{}]", "null"), "more than 96 MiB"},
		"a header":        {avroMagic + long(1<<40) + zeros[:maxAvroHeaderBytes], "it is larger than 4 MiB"},
	} {
		var err error
		var rows []string
		if size := allocated(func() { rows, err = numberedRows(c.file, Options{}) }); size > 4*usualBlockBytes {
			t.Errorf("%s: %d bytes were allocated", name, size)
		}
		if len(rows) > 0 || err == nil || !strings.Contains(err.Error(), c.told) {
			t.Errorf("%s: %d rows, %v", name, len(rows), err)
		}
	}
}

func FuzzAvro(f *testing.F) {
	for _, codec := range avroCodecs() {
		f.Add([]byte(testdata(f, "trips-"+codec+".avro")[len(avroMagic):]))
	}
	f.Add([]byte(testdata(f, "capture.avro")[len(avroMagic):]))
	f.Add([]byte(avroOf(`{"type":"map","values":["null",{"type":"bytes","logicalType":"big-decimal"}]}`, long(0))[len(avroMagic):]))
	options := Options{Fields: []string{"body", "leg.next.n"}, Cache: new(Cache)}
	f.Fuzz(func(t *testing.T, file []byte) {
		r, err := Open(strings.NewReader(avroMagic+string(file)), options)
		if err != nil {
			return
		}
		defer r.Close()
		var p Piece
		for pieces := 0; pieces < 4 && r.Next(&p) == nil; pieces++ {
			r.Decode(&p, func(row *Row) error {
				if row.Err != nil && !strings.Contains(row.Err.Error(), "not UTF-8") {
					t.Errorf("%.200s: %v", row.Text, row.Err)
				}
				return nil
			})
		}
	})
}
