package export

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/typed/typedtest"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// renamingWorld is a table of upserts whose keys have schemas in a registry.
type renamingWorld struct {
	*keyedWorld
	registry *typedtest.Registry
	value    func(n int) string
}

func newRenamingWorld(t *testing.T, partitions int) *renamingWorld {
	w := &renamingWorld{keyedWorld: newKeyedWorld(t, partitions)}
	w.registry, w.request.Layout.Deletes = w.useRegistry(), DeletesRewrite
	value := w.registry.Avro("events-value", typedtest.Record(orderV1))
	w.value = func(n int) string { return value(fields{"n": n, "note": "v"}) }
	return w
}

// avroKey registers a key with the constant field m, and a field that sorts before or after it.
func (w *renamingWorld) avroKey(name, aliases string) func(id int) string {
	key := w.registry.Avro("events-key", typedtest.Record(
		`{"name":"`+name+`","aliases":[`+aliases+`],"type":"int"},{"name":"m","type":"int"}`))
	return func(id int) string { return key(fields{name: id, "m": 7}) }
}

func (w *renamingWorld) protobufKey(name, _ string) func(id int) string {
	prefix := w.registry.Add("events-key", "PROTOBUF", `syntax = "proto3"; message Key { int32 `+name+` = 1; int32 m = 2; }`)
	return func(id int) string { return prefix + string([]byte{0, 1 << 3, byte(id), 2 << 3, 7}) }
}

func (w *renamingWorld) checkRekeyed(want int64) {
	w.t.Helper()
	misfits := MisfitsOf(w.table())
	if CountMisfits(misfits) != want || want > 0 && misfits[0].Kind != columns.Rekeyed {
		w.t.Errorf("the table has the misfits %+v, want %d changes of its keys", misfits, want)
	}
}

func TestUpsertsFollowARenamedKeyField(t *testing.T) {
	for name, register := range map[string]func(*renamingWorld, string, string) func(int) string{
		"Avro": (*renamingWorld).avroKey, "Protobuf": (*renamingWorld).protobufKey,
	} {
		t.Run(name, func(t *testing.T) {
			w := newRenamingWorld(t, 2)
			id := register(w, "id", "")
			for n := range 5 {
				w.put(0, id(n), w.value(1))
			}
			w.clock = 100
			w.put(0, id(4), "")
			w.export()

			number := register(w, "number", `"id"`)
			w.put(0, number(0), w.value(2))
			w.put(0, number(1), "")
			w.put(0, number(2), w.value(2))
			w.put(0, id(2), w.value(3)) // a producer that still has the old schema
			w.clock = 50
			w.put(1, number(4), w.value(2)) // older than its removal
			w.export()
			w.checkOrders(`{"id":2,"m":7} 3 v 0`, `{"id":3,"m":7} 1 v 0`, `{"m":7,"number":0} 2 v 0`)

			code := register(w, "code", `"number"`)
			w.put(0, code(0), "")
			w.put(0, code(3), w.value(4))
			w.export()
			w.checkOrders(`{"code":3,"m":7} 4 v 0`, `{"id":2,"m":7} 3 v 0`)
			w.checkNoted("keys have the new field", false)
			w.checkRekeyed(0)

			forms, _, err := TableKeys(t.Context(), w.request.Layout, w.registry, "events", [][]byte{[]byte(code(2))})
			must(t, err)
			if !slices.Contains(strings.Fields(strings.Trim(fmt.Sprintf("%s", forms), "[]")), `{"id":2,"m":7}`) {
				t.Errorf("an erasure looks only for %s", forms)
			}
		})
	}
}

func TestUpsertsFollowARenameInsideAKeysField(t *testing.T) {
	w := newRenamingWorld(t, 1)
	for n, name := range []string{"id", "number"} {
		prefix := w.registry.Add("events-key", "PROTOBUF", `syntax = "proto3"; message Key { Part of_`+name+` = 1; } `+
			`message Part { int32 `+name+` = 1; int32 m = 2; }`)
		w.put(0, prefix+"\x00\x0a\x04\x08\x01\x10\x07", w.value(n))
		w.export()
	}
	w.checkOrders(`{"of_number":{"number":1,"m":7}} 1 v 0`)
}

func TestUpsertsReportAnUnlinkedRenameUntilItIsAccepted(t *testing.T) {
	w := newRenamingWorld(t, 1)
	w.put(0, w.avroKey("id", "")(1), w.value(1))
	w.export()
	number := w.avroKey("number", "")
	w.put(0, number(1), "") // a tombstone that removes nothing
	// The attempt stores the new name in the history, and then fails to commit.
	_, err := w.try(objectstoretest.NewFaulty(w.bucket, nil, objectstoretest.Rule{
		When: objectstoretest.KeyContains("-snap-"), Then: objectstoretest.Refuse(),
	}))
	if err == nil || len(w.keys("_firn/upserts-")) == 0 {
		t.Fatal("the commit did not fail after the history was stored:", err)
	}
	for n := range 2 {
		w.export()
		w.checkRekeyed(1)
		w.put(0, number(1), w.value(n))
	}
	if advice := strings.Join(Advise(w.table()), "\n"); !strings.Contains(advice, "a key may have several rows") ||
		!strings.Contains(advice, "--max-misfits 1") {
		t.Error(advice)
	}
	w.request.Layout.MaxMisfits = "1"
	w.export()
	same(t, len(Advise(w.table())), 0)
}

// Earlier releases ignored the link, as this one does while the registry hides it.
func TestUpsertsJoinTheRowsAndRemovalsThatAnEarlierReleaseKeptApart(t *testing.T) {
	w := newRenamingWorld(t, 2)
	id, number := w.avroKey("id", ""), w.avroKey("number", `"id"`)
	stored := &w.registry.Stored[len(w.registry.Stored)-1]
	linked := stored.Text
	stored.Text, w.clock = strings.Replace(linked, `"id"`, "", 1), 100
	w.put(0, id(1), w.value(1))
	w.put(0, number(1), w.value(2))
	w.put(0, number(2), "")
	w.export()
	w.checkOrders(`{"id":1,"m":7} 1 v 0`, `{"m":7,"number":1} 2 v 0`)

	stored.Text, w.clock = linked, 0
	w.put(0, id(1), w.value(3))
	w.put(1, id(2), w.value(3)) // older than its removal
	w.export()
	w.checkOrders(`{"id":1,"m":7} 3 v 0`)
}

func TestUpsertsKeepKeysApartIfANameHasBelongedToTwoFields(t *testing.T) {
	w := newRenamingWorld(t, 1)
	key := func(members string) string {
		return w.registry.Add("events-key", "PROTOBUF", `syntax = "proto3"; message Key { `+members+` }`) + "\x00"
	}
	key("optional int32 a = 1;")
	latest := key("optional int32 b = 1; optional int32 a = 2;")
	w.put(0, latest+"\x08\x01", w.value(1))
	w.put(0, latest+"\x10\x01", w.value(2))
	w.export()
	w.checkOrders(`{"a":1} 2 v 0`, `{"b":1} 1 v 0`)
}

func TestUpsertsDoNotTakeAnAddedKeyFieldForARename(t *testing.T) {
	w := newRenamingWorld(t, 1)
	key := w.registry.Avro("events-key", typedtest.Record(`{"name":"id","type":"int"},{"name":"shop","type":["null","int"]}`))
	w.put(0, key(fields{"id": 1, "shop": nil}), w.value(1))
	w.put(0, key(fields{"id": 1, "shop": 2}), w.value(2))
	w.export()
	w.checkRekeyed(0)
}
