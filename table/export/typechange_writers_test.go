package export

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/table/iceberg"
)

func TestASecondColumnIsReportedUntilTheUserChoosesIt(t *testing.T) {
	for _, owned := range []bool{false, true} {
		w := newTableWorld(t, 1)
		registry := w.useRegistry()
		w.request.Layout.RewriteMaxBytes, w.request.Layout.MaxMisfits = "10", "100"
		if owned {
			w.createAsOwner(iceberg.Field{Name: "v", Type: iceberg.Long})
		}
		w.add(0, registry.Avro("events-value", avroField(`"long"`))(fields{"v": 10}))
		w.export()
		same(t, len(Advise(w.table())), 0)
		w.add(0, registry.Avro("events-value", avroField(`"double"`))(fields{"v": 9.99}))
		for range 2 {
			w.export()
			w.checkColumn("v_2", "double: - 9.99")
			advice := strings.Join(Advise(w.table()), "\n")
			if !strings.Contains(advice, "v, v_2") || !strings.Contains(advice, "--type-changes add") ||
				strings.Contains(advice, "--max-misfits") {
				t.Errorf("the advice is %q", advice)
			}
		}
		w.request.Layout.TypeChanges = TypesAdd
		w.export()
		same(t, len(Advise(w.table())), 0)
	}
}

func TestASecondColumnWithinAListIsReported(t *testing.T) {
	w := inferredTable(t, Layout{RewriteMaxBytes: "10"}, `{"items":[{"kg":1}]}`)
	w.add(0, `{"items":[{"kg":0.5}]}`)
	w.export()
	if got := ReportedMisfits(w.table()); len(got) != 1 || !strings.Contains(got[0].Advice, "items.kg, items.kg_2") {
		t.Errorf("got %+v", got)
	}
}

func TestARepairPutsNoValueIntoAFileOfAnotherPartition(t *testing.T) {
	w := newTableWorld(t, 1)
	registry := w.useRegistry()
	w.request.Layout.TypeChanges, w.request.Layout.PartitionBy = TypesOther, "v"
	w.add(0, registry.Avro("events-value", avroField(`"string"`))(fields{"v": "a"}))
	w.export()
	encode := registry.Avro("events-value", avroField(`"int"`))
	w.add(0, encode(fields{"v": 2}))
	w.export()
	w.request.Layout.TypeChanges = TypesRewrite
	w.add(0, encode(fields{"v": 3}))
	w.export()
	w.checkColumn("v", `string: "a" - "3"`)
	w.checkInOther(1)
}

func TestAChangeOfTypeKeepsItsFilesIfAnotherCommitFollowsALostResponse(t *testing.T) {
	for _, failure := range []error{errors.New("connection reset"), iceberg.ErrConflict} { // the second after a proxy's retry
		synctest.Test(t, func(t *testing.T) {
			w := inferredTable(t, Layout{}, `{"n":1}`)
			w.add(0, `{"n":1.5}`)
			w.onFirstCommit(func(commit func() error) error {
				must(t, commit())
				w.commitAsOther()
				return failure
			})
			w.export()
			w.checkColumn("n", "double: 1 1.5")
		})
	}
}

func TestValuesThatAnEarlierReleaseAddsToANewTableAreRepaired(t *testing.T) {
	w := inferredTable(t, Layout{}, `{"n":1}`)
	properties := maps.Clone(w.table().Properties)
	same(t, properties[keyOptions], "")
	properties[keyOptions] = properties[keyLayout] // the copy that some tables have
	w.request.Layout.TypeChanges = TypesOther
	w.add(0, `{"n":1.5}`)
	w.export()
	// That release counts nothing, drops the options that it does not know, and keeps other properties.
	layout, err := json.Marshal(Layout{Schema: SchemaInfer, PartitionBy: ByNothing, Compression: "none"})
	must(t, err)
	properties[keyLayout], properties[keyMisfits] = string(layout), ""
	_, err = iceberg.WithProperties(t.Context(), catalogOf(w.bucket), w.table(), properties)
	must(t, err)
	w.request.Layout.TypeChanges = ""
	w.export()
	w.checkColumn("n", "double: 1 1.5")
}

func TestAnotherEnginesRewriteOfRolledBackFilesStopsTheExport(t *testing.T) {
	w := newKeyedWorld(t, 1)
	w.request.Layout.Schema = SchemaInfer
	for i, value := range []string{`{"n":1}`, `{"n":1.5}`} {
		w.put(0, fmt.Sprint(i), value)
		w.export()
	}
	first := w.table().Snapshots[0]
	compact := func() {
		parent := w.table().Current()
		w.compactAsOther()
		own := w.table().Current()
		w.rollBack(parent)
		s := iceberg.Snapshot{
			ID: own.ID + 1, ParentID: own.ParentID, SequenceNumber: own.SequenceNumber + 1, TimestampMs: own.TimestampMs,
			ManifestList: own.ManifestList, Summary: map[string]string{"operation": "replace"},
		}
		w.alter(iceberg.TableUpdate{Action: iceberg.AddSnapshot, Snapshot: &s})
		w.rollBack(&s)
	}
	w.rollBack(first)
	compact()
	_, err := w.try(w.bucket)
	rejected(t, err, fmt.Sprint("back to snapshot ", first.ID))
	w.rollBack(first)
	w.export()
	compact()
	w.export()
	w.checkColumn("n", "double: 1 1.5")
}

func TestAnErasureLeavesNoTraceInATableWhoseColumnHasChanged(t *testing.T) {
	for _, rolledBack := range []bool{false, true} {
		w := newKeyedWorld(t, 1)
		w.request.Layout.Schema, w.request.Layout.Mode, w.request.Layout.PartitionBy = SchemaInfer, ModeAppend, "p"
		w.put(0, "a", `{"n":1,"p":"a"}`)
		w.put(0, secret, `{"n":2,"p":"a"}`)
		w.put(0, secret, `{"n":3,"p":"`+secret+`"}`)
		w.put(0, "b", `{"n":4,"p":"b"}`)
		w.export()
		w.put(0, secret, `{"n":"n/a"}`)
		w.put(0, "c", `{"n":4.5,"p":"a"}`)
		w.export()
		if rolledBack {
			w.rollBack(w.table().Snapshots[0])
		}
		_, err := w.erase(w.bucket, w.order())
		must(t, err)
		same(t, fmt.Sprint(w.traces()), "[]")
		w.export()
		w.checkColumn("n", "double: 1 4 4.5")
		w.checkInOther(0)
	}
}
