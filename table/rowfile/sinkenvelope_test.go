package rowfile

import (
	"fmt"
	"strings"
	"testing"
)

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
