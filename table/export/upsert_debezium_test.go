package export

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/typed/typedtest"
)

func newDebeziumWorld(t *testing.T, schema string) *keyedWorld {
	w := newCompactedWorld(t)
	w.request.Layout.Mode, w.request.Layout.Schema, w.request.Layout.Deletes = ModeDebezium, schema, DeletesRewrite
	return w
}

func (w *keyedWorld) checkCounted(want string) {
	w.t.Helper()
	var got []string
	for _, m := range MisfitsOf(w.table()) {
		got = append(got, fmt.Sprintf("%s %s %d", m.Kind, m.Field, m.Values))
	}
	if strings.Join(got, ", ") != want {
		w.t.Errorf("counted %q, want %q", got, want)
	}
}

// addDefault exports a row, and then produces one with a column whose default is 7.
func (w *keyedWorld) addDefault() {
	event := func(fields, after string) string {
		return connectValue(`{"field":"after","type":"struct","fields":[{"field":"n","type":"int64"},{"field":"note","type":"string"}`+
			fields+`]}`, `{"op":"c","after":`+after+`}`)
	}
	w.put(0, "early", event("", `{"n":1,"note":"a"}`))
	w.export()
	w.put(0, "null", event(`,{"field":"more","type":"int32","default":7}`, `{"n":2,"note":"b","more":null}`))
}

func TestADefaultThatTheSampleMissesReachesEarlierRows(t *testing.T) {
	w := newDebeziumWorld(t, SchemaConnect)
	tombstones := func(count int) {
		w.batch(0, record.PlainProducer(), func(b *record.Builder) {
			for range count {
				b.Append(0, []byte("none"), nil)
			}
		})
	}
	w.onFirstCommit(func(commit func() error) error { tombstones(sampleRecords/placesInRange + 1); return commit() })
	w.addDefault()
	tombstones(sampleRecords)
	w.export()
	w.checkNoted("its sample has missed", true)
	w.checkOrders("early 1 a 7", "null 2 b 0")
	w.checkCounted("")
}

func TestDefaultsCanBeTurnedOff(t *testing.T) {
	w := newDebeziumWorld(t, SchemaConnect)
	w.request.Layout.FillDefaults = "false"
	w.addDefault()
	w.export()
	w.checkOrders("early 1 a 0", "null 2 b 0")
}

func TestACorruptUpsertHistoryIsRejected(t *testing.T) {
	w := newDebeziumWorld(t, SchemaConnect)
	w.addDefault()
	must(t, w.table().Storage.Write(t.Context(), w.keys("_firn/upserts-")[0], []byte(`{"tables":{"":null}}`)))
	_, err := w.try(w.bucket)
	rejected(t, err, "restore it, or delete it")
}

func TestDefaultsAndSourceTablesInAvro(t *testing.T) {
	w := newDebeziumWorld(t, "")
	registry := w.useRegistry()
	producer := func(row string) func(key, table, op string, after any) {
		value := registry.Avro("events-value", `{"type":"record","name":"Envelope","fields":[{"name":"after","type":["null",`+
			typedtest.Record(row)+`]},{"name":"op","type":"string"},`+
			`{"name":"source","type":{"type":"record","name":"Source","fields":[{"name":"table","type":"string"}]}}]}`)
		return func(key, table, op string, after any) {
			w.put(0, key, value(fields{"op": op, "after": after, "source": fields{"table": table}}))
		}
	}
	send := producer(orderV1)
	send("early", "x", "c", fields{"n": 1, "note": "a"})
	send("truncated", "y", "c", fields{"n": 1, "note": "a"})
	w.export()
	send("", "y", "t", nil)
	producer(orderV1+`,{"name":"more","type":["int","null"],"default":7},{"name":"day","type":{"type":"int","logicalType":"date"},"default":3}`)(
		"null", "x", "c", fields{"n": 2, "note": "b", "more": nil, "day": 1})
	w.export()
	w.checkOrders("early 1 a 7", "null 2 b 0")
	w.checkCounted("")
}

func TestDefaultsInJSONSchema(t *testing.T) {
	w := newDebeziumWorld(t, "")
	registry := w.useRegistry()
	for i, more := range []string{"", `,"more":{"oneOf":[{"type":"null"},{"type":"integer","default":7}]}`} {
		prefix := registry.Add("events-value", "JSON", `{"properties":{"after":{"properties":{"note":{"type":"string"}`+more+`}}}}`)
		w.put(0, fmt.Sprint("k", i), prefix+`{"op":"c","after":{"note":"a"}}`)
		w.export()
	}
	w.checkOrders("k0 0 a 7", "k1 0 a 0")
}

func TestALargeValueThatCompactionMayHaveOutdatedIsCounted(t *testing.T) {
	note := func(text string) string { return `{"op":"u","after":{"note":"` + text + `"}}` }
	for name, want := range map[string]string{"compacted": "unapplied note 1", "resumed": "unapplied note 1", "marker": ""} {
		w := newDebeziumWorld(t, SchemaInfer)
		w.put(0, "k", note("first"))
		w.export()
		if name == "marker" {
			w.batch(0, record.BuilderOptions{ProducerID: 1, Transactional: true}, func(b *record.Builder) { b.Append(0, []byte("l"), nil) })
			w.logs[0].end++
		} else {
			w.put(0, "k", note("second"))
		}
		if name == "resumed" {
			w.dieAfterPlanning()
		}
		w.put(0, "k", note("__debezium_unavailable_value"))
		w.compact(0)
		w.export()
		w.checkOrders("k 0 first 0")
		w.checkCounted(want)
		w.put(0, "k", note("third"))
		w.export()
		w.checkCounted("")
	}
}

func TestAChangeEventThatIsADeadLetterIsCounted(t *testing.T) {
	w := newDebeziumWorld(t, SchemaInfer)
	w.put(0, "k", `{"op":"c","after":{"n":1}}`)
	w.put(0, "k", `{"op":"u","after":null}`)
	w.put(0, "", `{"op":"m"}`)
	w.export()
	w.checkCounted("dead  1, unapplied  1")
}

func TestAProtobufKeyKeepsItsRowWhenItGainsAField(t *testing.T) {
	w := newKeyedWorld(t, 1)
	registry := w.useRegistry()
	w.request.Layout.Deletes = DeletesRewrite
	value := registry.Avro("events-value", typedtest.Record(orderV1))
	version := func(inner, outer string) string {
		return registry.Add("events-key", "PROTOBUF", `syntax = "proto3"; message Key { Part p = 1; `+outer+` } `+
			`message Part { int32 id = 1; `+inner+` } enum Kind { NONE = 0; SOME = 1; }`) + "\x00\x0a\x00"
	}
	send := func(key string, n int) {
		w.put(0, key, value(fields{"n": n, "note": "a"}))
		w.export()
	}
	v1 := version("", "")
	send(v1, 1)
	v2 := version("string shop = 2;", "Kind kind = 2;")
	send(v2, 2)
	w.checkOrders(`{"kind":"NONE","p":{"id":0,"shop":""}} 2 a 0`)
	send(v2+"\x10\x01", 3)
	send(v1, 4)
	w.checkOrders(`{"kind":"SOME","p":{"id":0,"shop":""}} 3 a 0`, `{"p":{"id":0}} 4 a 0`)
}

func TestARemovalOutlastsItsRunUntilAnErasure(t *testing.T) {
	w := newKeyedWorld(t, 2)
	w.clock = 100
	w.put(0, "k", "")
	w.put(0, "stays", "v")
	w.export()
	w.clock = 0
	w.put(1, "k", "older")
	delete(w.model, "k")
	w.export()
	w.checkState()
	_, err := w.process(w.bucket).Erase(t.Context(), w.wanted(), Erasure{ID: "e", Selects: func(int32, int64, []byte) bool { return true }})
	must(t, err)
	if string(w.files(".json")[w.keys("_firn/upserts-")[0]]) != `{"forgotten":101}` {
		t.Error("the hash of the key stays")
	}
}

func TestARequiredPartitionColumnKeepsItsLargeValueWhileADefaultIsFilled(t *testing.T) {
	w := newDebeziumWorld(t, SchemaConnect)
	w.createAsOwner(iceberg.Field{Name: "note", Type: iceberg.String, Required: true})
	_, err := iceberg.AddPartitioning(t.Context(), catalogOf(w.bucket), []iceberg.PartitionTerm{{Column: "note", Transform: "identity"}})
	must(t, err)
	w.addDefault()
	w.export()
	w.checkOrders("early 1 a 7", "null 2 b 0")
	w.put(0, "null", connectValue(`{"field":"after","type":"struct","fields":[{"field":"n","type":"int64"},{"field":"note","type":"string"},`+
		`{"field":"more","type":"int32"}]}`, `{"op":"u","after":{"n":3,"note":"__debezium_unavailable_value"}}`))
	w.export()
	w.checkOrders("early 1 a 7", "null 3 b 0")
	w.checkCounted("")
	rows := map[string]int64{}
	files, _ := w.listed()
	for _, file := range files {
		rows[string(file.Values.Split()[0].Bytes)] += file.Rows
	}
	same(t, rows, map[string]int64{"a": 1, "b": 1})
}

func TestAnErasedRowIsNoLongerCounted(t *testing.T) {
	w := newDebeziumWorld(t, SchemaInfer)
	w.put(0, "k", `{"op":"u","after":{"note":"__debezium_unavailable_value"}}`)
	w.export()
	w.checkCounted("placeholder note 1")
	rows, err := w.process(w.bucket).Erase(t.Context(), w.wanted(),
		Erasure{ID: "e", Ends: []int64{1}, Selects: func(int32, int64, []byte) bool { return true }})
	must(t, err)
	same(t, rows, int64(1))
	w.checkCounted("")
}

func TestAnErasureKeepsTheCountOfOtherRows(t *testing.T) {
	w := newDebeziumWorld(t, SchemaInfer)
	w.request.Layout.Deletes = ""
	for _, keys := range [][]string{{"k", "stays"}, {"k"}} {
		for _, key := range keys {
			w.put(0, key, `{"op":"u","after":{"note":"__debezium_unavailable_value"}}`)
		}
		w.export()
	}
	_, err := w.process(w.bucket).Erase(t.Context(), w.wanted(),
		Erasure{ID: "e", Ends: []int64{3}, Selects: func(_ int32, _ int64, key []byte) bool { return string(key) == "k" }})
	must(t, err)
	w.checkCounted("placeholder note 1")
}

func TestARenamedFieldOfAProtobufPrimaryKeyIsCounted(t *testing.T) {
	w := newDebeziumWorld(t, "")
	registry := w.useRegistry()
	value := registry.Avro("events-value", `{"type":"record","name":"Envelope","fields":[{"name":"after","type":`+
		typedtest.Record(orderV1)+`},{"name":"op","type":"string"}]}`)
	for _, step := range [][2]string{{"int32 id", ""}, {"int64 id", ""}, {"int64 number", "unapplied kafka_key 1"}} {
		key := registry.Add("events-key", "PROTOBUF", `syntax = "proto3"; message Key { `+step[0]+` = 1; }`)
		w.put(0, key+"\x00\x08\x01", value(fields{"op": "u", "after": fields{"n": 1, "note": "a"}}))
		w.export()
		w.checkCounted(step[1])
	}
}

func TestAColumnThatMayBeSerialIsFilledOnlyOnceAnEventHasZero(t *testing.T) {
	const serial = `,{"field":"more","type":"int32","optional":false,"default":0}`
	w := newDebeziumWorld(t, SchemaConnect)
	send := func(key, field, after string) {
		w.put(0, key, connectValue(`{"field":"after","type":"struct","fields":[{"field":"note","type":"string"}`+field+`]}`,
			`{"op":"c","source":{"lsn":7,"table":"x"},"after":`+after+`}`))
		w.export()
	}
	send("a", "", `{}`)
	first := w.table().Current()
	send("b", serial, `{"more":2}`)
	w.checkColumn("more", "int: - 2")
	w.checkCounted("unapplied more 1")
	send("c", serial, `{"more":0}`)
	for range 2 {
		w.checkColumn("more", "int: 0 2 0")
		w.checkCounted("")
		for name, file := range w.files(".parquet") {
			if live, _ := w.listed(); strings.Contains(string(file), "firn.uncertain") && strings.Contains(fmt.Sprint(live), name) {
				t.Errorf("%s keeps a mark", name)
			}
		}
		w.rollBack(first)
		w.export()
	}
}

func TestASerialColumnInJSONSchemaIsCounted(t *testing.T) {
	w := newDebeziumWorld(t, "")
	registry := w.useRegistry()
	for i, more := range []string{"", `,"more":{"type":"integer","default":0},"nullable":{"type":["null","integer"],"default":0}`} {
		prefix := registry.Add("events-value", "JSON", `{"properties":{"after":{"properties":{"note":{"type":"string"}`+more+`}}}}`)
		w.put(0, fmt.Sprint("k", i), prefix+`{"op":"c","source":{"lsn":7},"after":{"note":"a"}}`)
		w.export()
	}
	w.checkCounted("unapplied more 1")
}
