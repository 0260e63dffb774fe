package typed

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/typed/typedtest"
)

func TestAKeyHasOneTextInEverySchemaAndFormat(t *testing.T) {
	var tb table
	const id, shop = `{"name":"id","type":"int"}`, `{"name":"shop","type":"string"}`
	fields := object{"id": 1, "shop": "é", "more": nil}
	first := tb.Avro("t-key", typedtest.Record(id+","+shop))(fields)
	apicurio := []columns.Header{{Key: []byte("apicurio.key.globalId"), Value: []byte{7: 1}}}
	guid := columns.Header{Key: []byte(schema.KeyHeader), Value: []byte("\x01" + first[1:5] + strings.Repeat("g", 12))}
	for _, record := range []columns.Record{
		{Key: []byte(first)},
		{Key: []byte(first[5:]), Headers: apicurio},
		{Key: []byte(first), Headers: apicurio},
		{Key: []byte(first[5:]), Headers: []columns.Header{guid}},
		{Key: []byte(tb.Avro("t-key", typedtest.Record(shop+`,{"name":"more","type":["null","int"]},`+id))(fields))},
		{Key: []byte(tb.protobuf(proto3+"message K { string shop = 1; int64 id = 2; }").encode(0, `{"id":1,"shop":"é"}`))},
		{Key: []byte(tb.Add("t-key", format.JSON, "{}") + `{"shop": "é", "more": null, "id": 1}`)},
	} {
		equal(t, string(must(tb.decoder().Decode(&record)).Record.Key), `{"id":1,"shop":"é"}`)
	}
	unknown := &columns.Record{Key: []byte(typedtest.Prefix(99))}
	_, err := tb.decoder().Decode(unknown)
	equal(t, errors.Is(err, schema.ErrNotFound), true)
	tb.options.RawKeys = true
	equal(t, string(must(tb.decoder().Decode(unknown)).Record.Key), string(unknown.Key))
}

func TestManyUnknownIDsTakeFewRequestsAndHideNoSchema(t *testing.T) {
	var tb table
	valid, decoder := tb.Avro(subject, `"int"`)(1), tb.decoder()
	for id := range int32(50_000) {
		if _, err := decoder.Decode(&columns.Record{Value: []byte(typedtest.Prefix(id/2 + 2))}); !errors.Is(err, schema.ErrNotFound) {
			t.Fatal(err)
		}
	}
	must(decoder.Decode(&columns.Record{Value: []byte(valid)}))
	equal(t, tb.Requests.Load(), 3)
	tb.rejects(t, `{"plain":"JSON"}`, "no schema id")
}

func TestAnotherTopicsSubjectAddsNoColumns(t *testing.T) {
	var tb table
	value := tb.Avro("other-value", oneField(`"int"`))(object{"f": 1})
	tb.Avro("other-value", oneField(`"string"`))
	tb.Avro(subject, oneField(`"int"`))
	equal(t, tb.plan(value), "f:int")
}

func TestDebeziumEventsInEachFormat(t *testing.T) {
	tb := table{options: Options{Debezium: true}}
	avro := tb.Avro(subject, `{"type":"record","name":"Envelope","fields":[{"name":"after","type":["null",`+oneField(`"string"`)+
		`]},{"name":"op","type":"string"},{"name":"ts_ms","type":["null","long"]}]}`)
	protobuf := tb.protobuf(proto3 + "message Envelope { Row after = 1; string op = 2; int64 ts_ms = 3; message Row { string f = 1; } }")
	prefix := tb.Add(subject, format.JSON, `{"properties":{"after":{"oneOf":[{"type":"null"},{"properties":{"f":{"type":"string"}}}]}}}`)
	for _, encode := range []func(any) string{
		avro,
		func(v any) string { return protobuf.encode(0, string(must(json.Marshal(v)))) },
		func(v any) string { return prefix + string(must(json.Marshal(v))) },
	} {
		event := func(op string, after any) string { return encode(object{"op": op, "after": after, "ts_ms": 2}) }
		equal(t, tb.plan(event("d", nil)), "f:string")
		equal(t, tb.write(event("c", object{"f": "a"})), `"a"`)
		for value, want := range map[string]string{
			event("u", object{"f": "__debezium_unavailable_value"}): "false false [f] 2000000",
			event("d", nil): "true false [] 2000000",
			event("t", nil): "true true [] 2000000",
		} {
			e := must(tb.decoder().Decode(&columns.Record{Value: []byte(value)}))
			equal(t, fmt.Sprint(e.Record.Value == nil, e.Truncate, e.Unavailable, e.Processed), want)
		}
		tb.rejects(t, event("m", nil), "changes no row")
		tb.rejects(t, event("c", nil), `"after"`)
	}
	tb.rejects(t, tb.Avro("plain", `"int"`)(1), `no "op"`)
}

// mixedValues returns a record of each format. Their fields partly have the same names and other types.
func mixedValues(tb *table) []string {
	return []string{
		tb.Avro(subject, typedtest.Record(`{"name":"n","type":`+decimal(20, 2)+`},{"name":"self","type":["null","Row",`+withLogicalType("bytes", "big-decimal")+
			`]},{"name":"by","type":{"type":"map","values":{"type":"array","items":["null","string"]}}},{"name":"at","type":`+withLogicalType("long", "timestamp-nanos")+`}`))(
			object{"n": rat("1.5"), "self": nil, "by": object{"a": []any{"b", nil}, "c": []any{}}, "at": 1000}),
		tb.protobuf(mixedMessage).encode(0, `{"list":[1],"by":{"1":{"a":2}},"nested":{"b":["c"]},"self":{},"at":"2013-01-31T10:00:00Z","any":{"a":[1]}}`),
		tb.Add(subject, format.JSON, `{"properties":{"text":{"type":"object","additionalProperties":{"type":"integer"}}}}`) + `{"text":{"a":1}}`,
	}
}

func TestDecodingAllocatesOnlyProtobufsMessageIndexes(t *testing.T) {
	for i := range 2 {
		var tb table
		value := mixedValues(&tb)[i]
		tb.Stored[i].Subject, tb.Stored[i].Version = "alone", 1
		tb.plan(value)
		record := &columns.Record{Key: []byte(tb.Avro("t-key", oneField(`"int"`))(object{"f": 1})), Value: []byte(value)}
		rows, decoder := columns.NewRows(tb.columns, "t"), tb.decoder()
		equal(t, testing.AllocsPerRun(100, func() {
			must(0, rows.Add(&must(decoder.Decode(record)).Record))
			rows.Reset()
		}) <= float64(i), true)
	}
}

func FuzzARecordIsOneRowOrADeadLetter(f *testing.F) {
	var tb table
	values := mixedValues(&tb)
	tb.plan(values...)
	for _, value := range values {
		f.Add([]byte(value))
	}
	rows, decoder := columns.NewRows(tb.columns, "t"), tb.decoder()
	f.Fuzz(func(t *testing.T, value []byte) {
		rows.Reset()
		event, err := decoder.Decode(&columns.Record{Key: value, Value: value})
		if err != nil || rows.Add(&event.Record) != nil {
			equal(t, EndsRun(err), false)
		}
		for i, leaf := range rows.Leaves {
			count := 0
			for _, cell := range leaf.Cells {
				if cell.Repetition == 0 {
					count++
				}
				if leaf.Type == columns.JSON && cell.Bits != 0 && !json.Valid(rows.Bytes(cell)) {
					t.Errorf("leaf %d has %s", i, rows.Bytes(cell))
				}
			}
			equal(t, count, rows.Count)
		}
	})
}

func TestAKeyKeepsItsTextWhenItWidensToUint64(t *testing.T) {
	var tb table
	for _, kind := range []string{"uint32", "int64", "uint64", "fixed64"} {
		key := tb.protobuf(proto3+"message K { "+kind+" id = 1; }").encode(0, `{"id":7}`)
		equal(t, string(must(tb.decoder().Decode(&columns.Record{Key: []byte(key)})).Record.Key), `{"id":7}`)
	}
}

func TestAWholeValueOfBytesHasNoLengthEvenAsADecimal(t *testing.T) {
	var tb table
	value := tb.Add(subject, "", decimal(5, 2)) + "\x02\x05"
	tb.plan(value)
	equal(t, tb.write(value), "5.17")
}
