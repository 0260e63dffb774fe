package rowfile

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"

	"github.com/firnlog/firn/internal/query/records"
)

type namedReader struct {
	io.Reader
	name string
}

func (r namedReader) Name() string { return r.name }

func unnamed(content string) io.Reader { return strings.NewReader(content) }

func withName(extension, content string) io.Reader {
	return namedReader{strings.NewReader(content), "topics/t/t+0+0000000000" + extension}
}

type sinkCase struct {
	extension             string
	values, keys, headers io.Reader
	fields                []string
	rows, err             string
}

func (c sinkCase) read() ([]string, error) {
	r, err := OpenSink(c.values, c.keys, c.headers, "t+0+0000000000"+c.extension,
		Options{Sink: SinkLayouts()[0], Fields: c.fields, Constants: []Constant{{Name: "partition"}}, Dumps: DetectDumps})
	return describeRows(r, err, func(row *Row) string {
		if !r.Exported || row.Text == nil || row.Record.Partition != records.AnyPartition || !row.Record.Timestamp.IsZero() {
			return fmt.Sprintf("%+v", row)
		}
		return recordText(row)
	})
}

func (c sinkCase) run(t *testing.T) {
	rows, err := c.read()
	expectRows(t, rows, err, c.rows, c.err)
}

func TestSinkValuesStayUnchanged(t *testing.T) {
	const record = `{"type":"record","name":"r","fields":[{"name":"n","type":"int"},{"name":"b","type":"bytes"}]}`
	type likeExport struct {
		Key           []byte `parquet:"key"`
		Value         []byte `parquet:"value"`
		Partition     int32  `parquet:"partition"`
		Offset        int64  `parquet:"offset"`
		Timestamp     int64  `parquet:"timestamp,timestamp(millisecond)"`
		TimestampType int32  `parquet:"timestampType"`
	}
	for name, c := range map[string]sinkCase{
		"JSON": {extension: ".json", values: unnamed("[1, 2]\n \"a,b\" \n1.0\nnull\n# c\n\n{\"a\" : 1}\r\n{}"), rows: `null "[1, 2]"
null "a,b"
null "1.0"
null null
bad 5: it is not JSON
bad 6: it is not JSON
null "{\"a\" : 1}"
null "{}"`},
		"dumps as values": {extension: ".json.gz", values: unnamed(packed(gzip.NewWriter, kcatRow)), rows: "null " + quoted([]byte(strings.TrimSpace(kcatRow)))},
		"bytes": {extension: ".bin", values: unnamed("\x1f\x8b\xff\r\n\n# a,b \nnull\n"), rows: `null "\x1f\x8b\xff\r"
null ""
null "# a,b "
null "null"`},
		"bytes in gzip":     {extension: ".bin.gz", values: unnamed(packed(gzip.NewWriter, "PAR1\n")), rows: `null "PAR1"`},
		"gzip in gzip":      {extension: ".bin.gz", values: unnamed(packed(gzip.NewWriter, "\x1f\x8b\n")), rows: `null "\x1f\x8b"`},
		"another extension": {extension: ".csv", values: unnamed("a,b\n1,2\n"), rows: `null "a,b"` + "\n" + `null "1,2"`},
		"fields of bytes": {
			extension: ".bin", values: unnamed("{\"n\":1}\nx\n"), fields: []string{"n"},
			rows: `null "{\"n\":1}" "1"` + "\nbad 2: its value is not JSON",
		},
		"Avro": {
			extension: ".avro", values: unnamed(avroOf(record, long(1)+sized("\xff"))), fields: []string{"n", "b"},
			rows: `null "{\"n\":1,\"b\":\"/w==\"}" "1" "\xff"`,
		},
		"Avro without a record": {
			extension: ".avro",
			values:    unnamed(avroOf(`["null","bytes","string"]`, long(1)+sized("\xff"), long(2)+sized(`"a`), long(1)+sized(""), long(0))),
			rows:      `null "\xff"` + "\n" + `null "\"a"` + "\n" + `null ""` + "\nnull null",
		},
		"Parquet": {
			extension: ".snappy.parquet", values: unnamed(parquetOf(t, []likeExport{{}})),
			rows: "null " + quoted([]byte(`{"key":"","value":"","partition":0,"offset":0,"timestamp":"1970-01-01T00:00:00Z","timestampType":0}`)),
		},
		"cut bytes":          {extension: ".bin", values: unnamed("a\nb"), rows: `null "a"`, err: "line 2: the file is truncated"},
		"a cut number":       {extension: ".json", values: unnamed("1\n23"), rows: `null "1"`, err: "line 2: the file is truncated"},
		"a cut object":       {extension: ".json", values: unnamed("1\n{\"a\""), rows: `null "1"`, err: "line 2: the file is truncated"},
		"empty Avro":         {extension: ".avro", values: unnamed(""), err: "truncated or corrupt at byte 0"},
		"an empty gzip file": {extension: ".json.gz", values: unnamed(""), err: "truncated"},
	} {
		t.Run(name, c.run)
	}
}

func TestSinkCompanionsOfEveryFormatArePaired(t *testing.T) {
	type header struct {
		Key   string `parquet:"key"`
		Value string `parquet:"value"`
	}
	type headers struct {
		Headers []header `parquet:"headers,list"`
	}
	type textKey struct {
		Key string `parquet:"key"`
	}
	type bytesKey struct {
		Key []byte `parquet:"key"`
	}
	const (
		jsonHeaders = `{"headers":[{"key":"h","value":"2"},{"key":"h","value":""}]}` + "\n" + `{"headers":[]}` + "\n"
		avroHeaders = `{"type":"array","items":{"type":"record","name":"ConnectDefault","fields":[{"name":"key","type":"string"},{"name":"value","type":"string"}]}}`
	)
	keyFiles := [][2]string{
		{".json", "\"a\\\"\"\n\"7\"\n"}, {".json.gz", packed(gzip.NewWriter, "\"a\\\"\"\n7\n")}, {".bin", "a\"\nx\n"},
		{".avro", avroOf(`["null","string"]`, long(1)+sized(`a"`), long(1)+sized("7"))},
		{".avro", avroOf(`"bytes"`, sized(`a"`), sized("7"))},
		{".parquet", parquetOf(t, []textKey{{`a"`}, {"7"}})}, {".parquet", parquetOf(t, []bytesKey{{[]byte(`a"`)}, {[]byte("7")}})},
	}
	headerFiles := [][2]string{
		{".json", jsonHeaders}, {".json.gz", packed(gzip.NewWriter, jsonHeaders)},
		{".avro", avroOf(avroHeaders, long(2)+sized("h")+sized("2")+sized("h")+sized("")+long(0), long(0))},
		{".parquet", parquetOf(t, []headers{{[]header{{"h", "2"}, {"h", ""}}}, {}})},
	}
	for i, keys := range keyFiles {
		headers, want := headerFiles[i%len(headerFiles)], `"a\"" "1" h="2" h=""`+"\n"+`"7" "2"`
		if keys[0] == ".bin" {
			want = with(want, "7", "x")
		}
		t.Run("named "+keys[0], sinkCase{
			extension: ".bin", values: unnamed("1\n2\n"), rows: want,
			keys: withName(".keys"+keys[0], keys[1]), headers: withName(".headers"+headers[0], headers[1]),
		}.run)
		t.Run("unnamed "+keys[0], sinkCase{
			extension: ".json", values: unnamed("1\n2\n"), keys: unnamed(keys[1]), headers: unnamed(headers[1]), rows: want,
		}.run)
		t.Run("tombstones "+keys[0], sinkCase{
			extension: ".keys" + keys[0], keys: unnamed(keys[1]), headers: unnamed(headers[1]),
			rows: with(want, ` "1"`, " null", `" "2"`, `" null`),
		}.run)
	}
	t.Run("bytes that look like JSON", sinkCase{
		extension: ".json", values: unnamed("1\n"), keys: withName(".keys.bin", "\"a\"\n"), rows: `"\"a\"" "1"`,
	}.run)
	t.Run("a key with fields", sinkCase{
		extension: ".json", values: unnamed("1\n"), keys: unnamed(`{"key":1}` + "\n"), rows: `"{\"key\":1}" "1"`,
	}.run)
}

func TestSinkPairingSurvivesMalformedRows(t *testing.T) {
	sinkCase{
		extension: ".json", values: unnamed("{\n2\n3\n4\n"), keys: withName(".keys.json", "1\n\n3\n4\n"),
		headers: withName(".headers.json", "[]\n[]\n{}\n"+`[{"key":"h","value":null}]`+"\n"), rows: `bad 1: it is not JSON
bad 2: t+0+0000000000.keys.json, line 2: it is not JSON
bad 3: t+0+0000000000.headers.json, line 3: it is not a list of headers
"4" "4" h=null`,
	}.run(t)
}

func TestSinkFilesOfUnequalLengthFail(t *testing.T) {
	for name, c := range map[string]sinkCase{
		"fewer keys":   {keys: withName(".keys.json", "1\n"), err: "row 2 is missing in t+0+0000000000.keys.json"},
		"more headers": {headers: unnamed("[]\n[]\n[]\n"), err: "it ends after row 2, but its .headers file has more rows"},
		"cut keys":     {keys: unnamed("1\n2"), rows: `"1" "1"`, err: "its .keys file: line 2: the file is truncated"},
	} {
		c.extension, c.values = ".json", unnamed("1\n2\n")
		t.Run(name, c.run)
	}
	const count = 3 * pieceRows
	var keys, values strings.Builder
	padding := strings.Repeat(" ", 200)
	for i := range count {
		fmt.Fprintf(&keys, "%d\n", i)
		fmt.Fprintf(&values, "%d%s\n", i, padding)
	}
	for extra, want := range map[[2]string]string{{}: "<nil>", {"0\n", ""}: "has more rows, so earlier rows", {"", "0\n"}: "has fewer rows, so earlier rows"} {
		rows, err := sinkCase{extension: ".json", keys: unnamed(keys.String() + extra[0]), values: unnamed(values.String() + extra[1])}.read()
		if !strings.Contains(fmt.Sprint(err), want) || err == nil && len(rows) != count {
			t.Errorf("%q: %d rows, %v", extra, len(rows), err)
		}
		for i, row := range rows {
			if row != fmt.Sprintf(`"%d" "%[1]d%s"`, i, padding) {
				t.Fatalf("row %d is %s", i+1, row)
			}
		}
	}
}
