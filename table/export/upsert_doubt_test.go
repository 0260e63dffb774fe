package export

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/testing/defect"
	"github.com/firnlog/firn/table/typed/typedtest"
)

func TestALateRunKeepsTheRowsWhoseRecordsTheLogHasLost(t *testing.T) {
	for _, exportsInTime := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newCompactedWorld(t)
			w.put(0, "uploaded", "v")
			w.put(0, "lost", "v")
			w.export()
			w.elect(1_000, 1)
			w.logs[0].end += 100 // a restore skips offsets
			w.put(0, "deleted", "v")
			if exportsInTime {
				w.export()
			}
			w.put(0, "deleted", "")
			w.logs[0].batches = w.logs[0].batches[:1]
			time.Sleep(25 * time.Hour)
			w.put(0, "new", "v")
			result := w.export()
			w.checkState()
			if len(result.Gaps) == 0 {
				t.Error("no gap is reported, although an expired tombstone may have been for the lost key")
			}
		})
	}
}

func connectKey(field, kind string, id int) string {
	return connectValue(fmt.Sprintf(`{"field":%q,"type":%q}`, field, kind), fmt.Sprintf(`{%q:%d}`, field, id))
}

func TestALateRunWarnsIfATombstoneMayHaveLeftItsRecordInTheLog(t *testing.T) {
	const event = `{"op":"c","after":{"n":1}}`
	for name, c := range map[string]struct {
		partitions, partition int
		key                   string
		warns                 bool
	}{
		"nothing special": {2, 0, connectKey("id", "int32", 1), false},
		"two partitions":  {2, 1, connectKey("id", "int32", 1), true},
		"two schemas":     {2, 0, connectKey("id", "int64", 2), true},
		"more partitions": {1, 0, connectKey("id", "int32", 2), true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newKeyedWorld(t, 2)
				w.policy = Compaction{Compacts: true, DeleteRetention: time.Hour}
				w.request.Layout.Mode, w.request.Layout.Schema = ModeDebezium, SchemaInfer
				w.logs, w.request.Partitions = w.logs[:c.partitions], c.partitions
				w.put(0, connectKey("id", "int32", 1), event)
				w.export()
				time.Sleep(2 * time.Hour)
				w.logs, w.request.Partitions = w.logs[:2], 2
				w.logs[c.partition].end++ // an expired tombstone
				w.put(c.partition, c.key, event)
				w.export()
				w.checkNoted("may keep rows of deleted keys", c.warns)
			})
		})
	}
}

func TestARenamedKeyFieldCausesOneWarning(t *testing.T) {
	for _, schema := range []string{SchemaRegistry, SchemaConnect, SchemaInfer} {
		w := newKeyedWorld(t, 1)
		registry := w.useRegistry()
		w.request.Layout.Schema = schema
		for i, field := range []string{"id", "id", "number", "number"} {
			switch schema {
			case SchemaRegistry:
				key := registry.Avro("events-key", typedtest.Record(`{"name":"`+field+`","type":"int"}`))
				w.put(0, key(fields{field: 1}), registry.Avro("events-value", avroField(`"int"`))(fields{"v": 1}))
			case SchemaConnect:
				w.put(0, connectKey(field, "int32", 1), connectKey("v", "int32", 1))
			default:
				w.request.Layout.Mode = ModeDebezium
				w.put(0, `{"`+field+`":1}`, `{"op":"u","after":{"v":1},"source":{"name":"db","db":"shop","table":"t"}}`)
			}
			w.notes = nil
			w.export()
			w.checkNoted(`keys have the new field "`+field, i == 2)
		}
		_, err := w.erase(w.bucket, w.order())
		must(t, err)
		same(t, slices.ContainsFunc(w.keys("_firn/upserts-"), func(key string) bool {
			return bytes.Contains(w.files(".json")[key], []byte("number")) // the names in a map are data
		}), false)
	}
}

func TestDebeziumsNanosecondsStayInOther(t *testing.T) {
	w := newDebeziumWorld(t, SchemaConnect)
	w.put(0, "k", connectValue(`{"field":"after","type":"struct","fields":[{"field":"at","type":"int64",`+
		`"name":"io.debezium.time.NanoTimestamp"}]}`, `{"op":"c","after":{"at":1359626400123456789}}`))
	w.export()
	w.checkOrders(`k 0  0 {"at":"2013-01-31T10:00:00.123456789"}`)
}

func TestARowFromBeforeAllRememberedRemovalsCausesAWarning(t *testing.T) {
	w := newKeyedWorld(t, 2)
	w.clock = 100
	for n := range 32_769 {
		w.put(0, fmt.Sprint("k", n), "")
	}
	w.export()
	w.put(1, "recent", "v")
	w.export()
	w.checkNoted("deleted keys may have returned", false)
	w.clock = 0
	w.put(1, "k0", "older")
	w.export()
	w.checkNoted("deleted keys may have returned: the run adds 1 row", true)
}

func TestARemovalOutlastsTheErasureOfAnotherKey(t *testing.T) {
	if defect.Expect(t, "an erasure cannot select among the hashes of removed keys, so it deletes all of them",
		`the table has map\[k:older stays:v\], want map\[stays:v\]`) {
		return
	}
	w := newKeyedWorld(t, 2)
	w.clock = 100
	w.put(0, "k", "")
	w.put(0, "stays", "v")
	w.export()
	_, err := w.process(w.bucket).Erase(t.Context(), w.wanted(),
		Erasure{ID: "e", Selects: func(_ int32, _ int64, key []byte) bool { return string(key) == "other" }})
	must(t, err)
	w.clock = 0
	w.put(1, "k", "older")
	delete(w.model, "k")
	w.export()
	w.checkState()
}
