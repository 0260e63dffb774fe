package export

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/testing/defect"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/typed/typedtest"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestPropertiesStopACatalogsDeletionsHoweverGCWasDisabled(t *testing.T) {
	for _, requested := range []string{"", "FALSE"} {
		w := newKeyedWorld(t, 1)
		w.alterAfterExport(iceberg.PropertyDeleteVersions, "true") // as firn creates a table in a REST catalog
		if requested == "" {
			w.alterAfterExport(iceberg.PropertyGC, "false") // as by ALTER TABLE
		} else {
			w.request.Layout.Properties = map[string]string{iceberg.PropertyGC: requested}
		}
		w.view(func(table *iceberg.Table) { table.InDirectory = false })
		w.put(0, "k", "2")
		w.export()
		if w.table().Properties[iceberg.PropertyDeleteVersions] == "true" && !strings.Contains(fmt.Sprint(w.notes), iceberg.PropertyGC) {
			t.Errorf("requested %q: the catalog still deletes metadata files; notes %q", requested, w.notes)
		}
	}
}

func TestPropertiesProtectFilesInTheRunThatSetsThem(t *testing.T) {
	for _, resumed := range []bool{false, true} {
		w := inferredTable(t, Layout{}, `{"n":1}`)
		for range 11 {
			w.add(0, `{"n":1}`)
			w.export()
		}
		w.add(0, `{"n":1,"added":2}`)
		if resumed {
			w.write()
		}
		before := w.files(".metadata.json")
		w.request.Layout.Properties = map[string]string{iceberg.PropertyGC: "false"}
		w.export()
		for key := range before {
			if len(w.keys(key)) == 0 {
				t.Errorf("resumed %v: %s is deleted; gc.enabled is %q; notes %q", resumed, key, w.table().Properties[iceberg.PropertyGC], w.notes)
			}
		}
	}
}

// Iceberg's Java library binds the spec in a manifest's header to the schema there, unless it is given the table's.
func TestNamesAreAlsoSeparatedInLiveManifests(t *testing.T) {
	const value = `{"at":"2026-01-01T10:00:00Z","at_dax":7}`
	w := inferredTable(t, Layout{PartitionBy: "day(at)"}, value)
	storage := w.table().Storage
	for _, suffix := range []string{".metadata.json", ".avro"} {
		for key, data := range w.files(suffix) {
			must(t, storage.Write(t.Context(), key, bytes.ReplaceAll(data, []byte("at_dax"), []byte("at_day"))))
		}
	}
	w.export()
	w.checkNoted("at_day to at_day_", true)
	list, err := storage.Manifests(t.Context(), w.table().Current())
	must(t, err)
	for _, m := range list {
		if key, _ := storage.Key(m.Path); !bytes.Contains(w.files(".avro")[key], []byte("at_day_")) {
			t.Errorf("the header of %s still has a column and a partition field named at_day", key)
		}
	}
}

func TestNamesOfOneFieldInTwoSchemaVersionsKeepTheirValues(t *testing.T) {
	w := newTableWorld(t, 1)
	registry := w.useRegistry()
	w.view(func(table *iceberg.Table) { table.LowerCase = true })
	for i, name := range []string{"a", "Price", "price", "Price"} {
		w.add(0, registry.Avro(fmt.Sprint("s", i), typedtest.Record(`{"name":"`+name+`","type":"int"}`))(fields{name: i}))
		w.export()
	}
	w.checkInOther(0)
	w.checkColumn("price", "int: - 1 - 3")
}

func wideRecord(count int, kind string, each any) (schema string, value fields) {
	declared, value := make([]string, count), fields{}
	for i := range declared {
		declared[i], value[fmt.Sprint("f", i)] = fmt.Sprintf(`{"name":"f%d","type":%s}`, i, kind), each
	}
	return typedtest.Record(strings.Join(declared, ",")), value
}

func TestWideSchemasWithMapsGetAColumnForEachField(t *testing.T) {
	if defect.Expect(t, "the limit of 5,000 counts a map as two columns, and further fields go to the column other",
		`the table counts \[{Field:f2500 [^}]*}\], want 0 values`) {
		return
	}
	w := newTableWorld(t, 1)
	schema, value := wideRecord(2501, `{"type":"map","values":"int"}`, map[string]any{"a": 1})
	w.add(0, w.useRegistry().Avro("events-value", schema)(value))
	w.export()
	w.checkInOther(0)
}

func TestMaintenanceAfterAppendsReadsOldManifestsAtMostHourly(t *testing.T) {
	if defect.Expect(t, "each expiry reads all live manifests, so that it never deletes a live file (decision 92)",
		`read an unchanged manifest \d times`) {
		return
	}
	synctest.Test(t, func(t *testing.T) {
		w := inferredTable(t, Layout{Properties: map[string]string{"history.expire.max-snapshot-age-ms": "600000"}}, `{"n":1}`)
		large, err := iceberg.Update(t.Context(), catalogOf(w.bucket), func(table *iceberg.Table) (*iceberg.Change, error) {
			change := new(iceberg.Change)
			for i := range 2000 {
				change.Add = append(change.Add, iceberg.DataFile{Path: table.Storage.Path(fmt.Sprint("data/large-", i)), Rows: 1, Size: 128 << 20})
			}
			return change, nil
		})
		must(t, err)
		reads := 0
		bucket := objectstoretest.NewFaulty(w.bucket, func(call objectstoretest.Call, _ objectstoretest.Fault) {
			if strings.Contains(fmt.Sprint(call), fmt.Sprint(large.Current().ID, "-m")) {
				reads++
			}
		})
		for range 50 {
			time.Sleep(time.Minute)
			w.add(0, `{"n":1}`)
			_, err := w.try(bucket)
			must(t, err)
		}
		if reads > 2 { // one plan and one expiry
			t.Errorf("50 appends in 50 minutes read an unchanged manifest %d times", reads)
		}
	})
}

// Iceberg's Java library also knows l.element.element.x as l.element.x, which differs only in case from l.element.X.
func TestNamesBelowAFieldNamedElementDifferFromItsSiblings(t *testing.T) {
	w := inferredTable(t, Layout{}, `{"l":[{"element":{"x":1},"X":2}]}`)
	members := w.table().Schema().Find("l").Children[0].Children
	inner, sibling := members[0].Children[0].Name, members[1].Name
	if members[0].Name == "element" && inner != sibling && strings.EqualFold(inner, sibling) {
		t.Errorf("l.element.%s and l.element.%s collide", inner, sibling)
	}
}
