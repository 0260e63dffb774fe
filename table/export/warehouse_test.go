package export

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/parquet-go/parquet-go"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/typed/typedtest"
)

// These tests check what docs/guides/warehouses.md relies on.

func TestWarehousesGetTheTypesAndMetadataThatTheyRequire(t *testing.T) {
	w := newKeyedWorld(t, 1)
	encode := w.useRegistry().Avro("events-value", typedtest.Record(`{"name":"opens","type":{"type":"int","logicalType":"time-millis"}},
		{"name":"id","type":{"type":"string","logicalType":"uuid"}},{"name":"code","type":{"type":"fixed","name":"F","size":1}},
		{"name":"to","type":{"type":"record","name":"To","fields":[{"name":"zip","type":"int"}]}}`))
	w.request.Layout.TimeOfDay, w.request.Layout.Deletes, w.request.Layout.Maintain = timeAsText, DeletesRewrite, "false"
	value := encode(fields{"opens": 1, "id": iceberg.NewUUID(), "code": []byte("a"), "to": fields{"zip": 1}})
	w.put(0, "stays", value)
	for range 2 {
		w.put(0, "k", value)
		w.export()
	}
	table, _, deletes := w.live()
	same(t, []int{len(w.cells()), len(deletes), len(table.Specs), len(table.Refs)}, []int{2, 0, 1, 1})
	var check func(iceberg.Field)
	check = func(parent iceberg.Field) {
		for _, f := range parent.Children {
			if f.Required && parent.Type == iceberg.Struct || f.Type == iceberg.Time || f.Type == iceberg.UUID || strings.HasPrefix(f.Type, "fixed") {
				t.Errorf("Databricks rejects %+v", f)
			}
			check(f)
		}
	}
	check(iceberg.Field{Type: iceberg.Struct, Children: table.Schema().Fields})
	for _, s := range table.Snapshots {
		list, err := table.Storage.Manifests(t.Context(), s)
		must(t, err)
		if s.Summary["total-records"] != "2" || slices.ContainsFunc(list, func(m iceberg.Manifest) bool { return m.Partitions == nil }) {
			t.Errorf("Redshift rejects %+v with %+v", s, list)
		}
	}
}

func TestWarehousesCanReadAnEarlierMetadataFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := inferredTable(t, Layout{Properties: map[string]string{
			iceberg.PropertyPreviousVersions: "1000", "history.expire.max-snapshot-age-ms": "259200000",
		}}, `{"n":1}`)
		pinned := w.table()
		for range 14 {
			time.Sleep(5 * time.Hour)
			w.add(0, `{"n":1}`)
			w.export()
		}
		same(t, len(w.keys(strings.TrimPrefix(pinned.MetadataLocation, pinned.Location+"/"))), 1)
		w.checkHasFilesOf(pinned)
	})
}

// Glue limits the versions of a table.
func TestWarehousesGetOneVersionForARunAndNoneForAnIdleOne(t *testing.T) {
	w := inferredTable(t, Layout{}, `{"n":1}`)
	before := len(w.files(".metadata.json"))
	w.add(0, `{"n":2}`)
	w.export()
	w.export()
	same(t, len(w.files(".metadata.json")), before+1)
}

// Redshift's COPY reads every object with a prefix, and matches columns by position.
func TestWarehousesFindPlainFilesByTopicIDWithColumnsInAStableOrder(t *testing.T) {
	w := asTable(newWorld(t, 1))
	w.plain, w.request.Layout.Schema = true, SchemaInfer
	for _, value := range []string{`{"b":1}`, `{"a":1,"b":2}`} {
		w.add(0, value, "a dead letter")
		w.export()
	}
	var orders []string
	for _, key := range w.keys(w.request.TopicID.Hex()) {
		data := w.files("")[key]
		file, err := parquet.OpenFile(bytes.NewReader(data), int64(len(data)))
		must(t, err)
		orders = append(orders, strings.TrimSuffix(fmt.Sprint(file.Schema().Columns()), "]"))
	}
	same(t, orders, []string{orders[0], orders[0] + " [a]"})
}
