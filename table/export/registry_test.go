package export

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/typed/typedtest"
)

type fields = map[string]any

const (
	orderV1 = `{"name":"n","type":"int"},{"name":"note","type":"string"}`
	orderV2 = `{"name":"n","type":"long"},{"name":"remark","aliases":["note"],"type":"string"},{"name":"more","type":"int"}`
)

func (w *world) useRegistry() *typedtest.Registry {
	registry := new(typedtest.Registry)
	w.request.Layout.Schema = SchemaRegistry
	w.schemas = func(context.Context, Layout) (schema.Source, error) { return registry, nil }
	return registry
}

func checkOrders(t *testing.T, files [][]byte, want ...string) {
	t.Helper()
	var got []string
	for _, file := range files {
		for _, row := range rowsOf[struct {
			Key   string `parquet:"kafka_key"`
			N     int64  `parquet:"n"`
			Note  string `parquet:"note"`
			More  int32  `parquet:"more"`
			Other string `parquet:"other"`
		}](t, file) {
			got = append(got, strings.TrimSpace(fmt.Sprintln(row.Key, row.N, row.Note, row.More, row.Other)))
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func (w *tableWorld) checkOrders(want ...string) {
	w.t.Helper()
	table := w.table()
	listed, err := table.Files(w.t.Context(), table.Current())
	must(w.t, err)
	var files [][]byte
	for _, file := range listed {
		files = append(files, w.files(".parquet")[strings.TrimPrefix(file.Path, table.Location+"/")])
	}
	checkOrders(w.t, files, want...)
}

func TestTwoSchemaVersionsInTurnsShareAFile(t *testing.T) {
	table, directory := newTableWorld(t, 1), newWorld(t, 1)
	for w, export := range map[*world]func() Totals{table.world: func() Totals { return table.export().Totals }, directory: directory.export} {
		registry := w.useRegistry()
		v1 := registry.Avro("events-value", typedtest.Record(orderV1))
		first := v1(fields{"n": 1, "note": "a"})
		w.batch(0, record.PlainProducer(), func(b *record.Builder) {
			b.Append(0, nil, []byte(first[5:]), record.Header{Key: schema.ValueHeader, Value: []byte("\x01" + first[1:5] + "rest of GUID")})
		})
		w.add(0, typedtest.Prefix(9), first+"!")
		if totals := export(); totals.Rows != 1 || totals.Dead != 2 {
			t.Fatalf("got %+v", totals)
		}
		v2 := registry.Avro("events-value", typedtest.Record(orderV2))
		w.add(0, v2(fields{"n": 2, "remark": "b", "more": 7}), v1(fields{"n": 3, "note": "c"}), v2(fields{"n": 4e9, "remark": "d", "more": 8}))
		if totals := export(); totals.Files != 1 || (len(totals.Misfits) == 1) != (w == directory) {
			t.Fatalf("got %+v", totals)
		}
	}
	table.checkOrders("1 a 0", "2 b 7", "3 c 0", "4000000000 d 8")
	checkOrders(t, slices.Collect(maps.Values(directory.files(".parquet"))), `0 d 8 {"n":4000000000}`, "1 a 0", "2 b 7", "3 c 0")
}

// Export and unavailable schema registry: the run fails before its commit, and writes no dead letter for it.
func TestARegistryFailureAtAnyRequestEndsTheRunBeforeItsCommit(t *testing.T) {
	for _, mode := range []string{ModeAppend, ModeUpsert} {
		for n := int64(1); ; n++ {
			w := newKeyedWorld(t, 1)
			registry := w.useRegistry()
			w.request.Layout.Mode, registry.FailAt = mode, n
			w.put(0, registry.Avro("events-key", `"int"`)(5), registry.Avro("events-value", typedtest.Record(orderV1))(fields{"n": 1, "note": "a"}))
			result, err := w.try(w.bucket)
			if registry.Requests.Load() < n {
				must(t, err)
				break
			}
			if !errors.Is(err, schema.ErrUnavailable) || result.Commits > 0 || len(w.files(".jsonl")) > 0 {
				t.Fatalf("%s, request %d: %+v, %v", mode, n, result, err)
			}
			w.export()
			w.checkOrders("5 1 a 0")
		}
	}
}

// Upserts and schema evolution: a key keeps its row under a new schema id, and a renamed field keeps its column.
func TestDebeziumInAvroFollowsNewKeySchemasAndRenamedFields(t *testing.T) {
	w := newKeyedWorld(t, 1)
	registry := w.useRegistry()
	w.request.Layout.Mode, w.request.Layout.Deletes = ModeDebezium, DeletesRewrite
	producer := func(idType, row string) func(id int, op string, after any) {
		key := registry.Avro("events-key", typedtest.Record(`{"name":"id","type":"`+idType+`"}`))
		value := registry.Avro("events-value", `{"type":"record","name":"Envelope","fields":[{"name":"before","type":["null",`+
			typedtest.Record(row)+`]},{"name":"after","type":["null","Row"]},{"name":"op","type":"string"}]}`)
		return func(id int, op string, after any) {
			w.put(0, key(fields{"id": id}), value(fields{"op": op, "before": nil, "after": after}))
		}
	}
	send := producer("int", orderV1)
	for id := range 3 {
		send(id, "r", fields{"n": id, "note": "large"})
	}
	w.export()
	send = producer("long", orderV2)
	send(1, "u", fields{"n": 9, "remark": "__debezium_unavailable_value", "more": 7})
	send(2, "d", nil)
	w.export()
	w.checkOrders(`{"id":0} 0 large 0`, `{"id":1} 9 large 7`)
}

// A late run decodes only the keys again.
//
// Upserts and permanently deleted schema: a late run keeps the rows that it can no longer decode, and reports a gap if
// the schema is a key's.
func TestALateRunKeepsRowsWhoseSchemaWasDeleted(t *testing.T) {
	for deleted, gaps := range []int{1, 0} { // that of the key, or of the value
		w := newKeyedWorld(t, 1)
		registry := w.useRegistry()
		w.policy = Compaction{Compacts: true}
		w.put(0, registry.Avro("events-key", `"int"`)(5), registry.Avro("events-value", typedtest.Record(orderV1))(fields{"n": 1, "note": "a"}))
		w.export()
		registry.Stored[deleted].Text = ""
		w.logs[0].end++
		w.put(0, "new", registry.Avro("events-value", typedtest.Record(orderV2))(fields{"n": 2, "remark": "b", "more": 7}))
		if result := w.export(); len(result.Gaps) != gaps {
			t.Errorf("got %+v", result)
		}
		w.checkOrders("5 1 a 0", "new 2 b 7")
	}
}

func TestNumbersAsKeysStayBinaryWhenTheyLookLikeSchemaIDs(t *testing.T) {
	w := newKeyedWorld(t, 1)
	value := w.useRegistry().Avro("events-value", typedtest.Record(orderV1))(fields{"n": 1, "note": "a"})
	const small, large = "\x00\x00\x00\x00\x00\x00\x00\x01", "\x00\x00\x00\x00\x01\x02\x02a"
	for _, key := range []string{small, large} {
		w.put(0, key, value)
		w.export()
	}
	w.checkOrders(small+" 1 a 0", large+" 1 a 0")
}
