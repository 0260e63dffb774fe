package rowfile

import (
	"fmt"
	"strings"
	"testing"
)

func TestSinkHeadersOfTheTypeBytesKeepTheirContent(t *testing.T) {
	type mapped struct {
		Value   string            `parquet:"value"`
		Headers map[string][]byte `parquet:"headers"`
	}
	type members struct {
		Text  string `parquet:"g"`
		Bytes []byte `parquet:"h"`
	}
	type nested struct {
		Value   string  `parquet:"value"`
		Headers members `parquet:"headers"`
	}
	schema := func(headers string) string {
		return `{"type":"record","name":"r","fields":[{"name":"value","type":"string"},{"name":"headers","type":` + headers + `}]}`
	}
	for _, c := range [][2]string{
		{avroOf(schema(`{"type":"map","values":"bytes"}`), sized("v")+long(1)+sized("h")+sized("abc")+long(0)), "[{h abc}]"},
		{avroOf(schema(`{"type":"record","name":"h","fields":[{"name":"g","type":"string"},{"name":"h","type":"bytes"}]}`),
			sized("v")+sized("text")+sized("abc")), "[{g text} {h abc}]"},
		{parquetOf(t, []mapped{{"v", map[string][]byte{"h": []byte("abc")}}}), "[{h abc}]"},
		{parquetOf(t, []nested{{"v", members{"text", []byte("abc")}}}), "[{g text} {h abc}]"},
	} {
		r, err := OpenSink(strings.NewReader(c[0]), nil, nil, "o-0-0", Options{Sink: SinkLayouts()[1], SinkRows: Envelopes})
		rows, err := describeRows(r, err, func(row *Row) string { return fmt.Sprintf("%s", row.Record.Headers) })
		expectRows(t, rows, err, c[1], "")
	}
}

func TestSinkEnvelopesOfAvroAndParquetKeepTheirBytes(t *testing.T) {
	type wrapper struct {
		Key       []byte            `parquet:"key"`
		Value     []byte            `parquet:"value"`
		Timestamp int64             `parquet:"timestamp"`
		Headers   map[string]string `parquet:"headers"`
	}
	const schema = `{"type":"record","name":"r","fields":[{"name":"key","type":"bytes"},{"name":"value","type":"bytes"},` +
		`{"name":"timestamp","type":"long"},{"name":"headers","type":{"type":"map","values":"string"}}]}`
	for name, content := range map[string]string{
		"o-0-0.avro": avroOf(schema, sized("\xff")+sized(`{"n":1}`)+long(5)+long(1)+sized("h")+sized("1")+long(0)),
		"o-0-0.gz":   parquetOf(t, []wrapper{{[]byte("\xff"), []byte(`{"n":1}`), 5, map[string]string{"h": "1"}}}),
	} {
		r, err := OpenSink(strings.NewReader(content), nil, nil, name, Options{Sink: SinkLayouts()[1], Fields: []string{"n"}})
		rows, err := describeRows(r, err, func(row *Row) string {
			return fmt.Sprintf("%d %q %s %s %s", row.Record.Timestamp.UnixMilli(), row.Record.Key, row.Value,
				row.Record.Headers[0].Value, row.Fields)
		})
		expectRows(t, rows, err, `5 "\xff" {"n":1} 1 [1]`, "")
	}
}
