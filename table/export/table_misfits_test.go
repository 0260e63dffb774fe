package export

import (
	"testing"

	"github.com/firnlog/firn/table/iceberg"
)

func TestATableKeepsItsMisfitsUntilARepairOrARollback(t *testing.T) {
	w := newTableWorld(t, 1)
	w.request.Layout.Schema = SchemaInfer
	has := func(want int64) *iceberg.Snapshot {
		t.Helper()
		same(t, CountMisfits(MisfitsOf(w.table())), want)
		return w.table().Current()
	}
	export := func(values ...string) {
		w.add(0, values...)
		w.export()
	}
	export(`{"n":1}`)
	clean := has(0)
	same(t, w.table().Properties[keyMisfits], "")
	export(`{"n":"n/a"}`)
	first := has(1)
	export(`{"n":2}`)
	has(1)
	export(`{"n":"n/a"}`, `{"n":"none"}`)
	has(3)
	for want, to := range []*iceberg.Snapshot{clean, first} {
		w.rollBack(to)
		has(int64(want))
		w.export()
		has(3)
	}
	own := w.table().Snapshots
	w.commitAsOther()
	w.expire(own...)
	has(3)
	export(`{"n":3}`)
	broken := has(3)
	_, err := iceberg.Update(t.Context(), catalogOf(w.bucket), func(table *iceberg.Table) (*iceberg.Change, error) {
		summary, err := carriedPosition(table)
		same(t, CountMisfits(parseMisfits(summary[keyMisfits])), int64(3))
		repair := &iceberg.Change{Summary: summary}
		setMisfits(repair, table, nil)
		return repair, err
	})
	must(t, err)
	export(`{"n":4}`)
	has(0)
	w.rollBack(broken)
	has(3)
}

// Releases before 0.5 counted nothing. Up to 0.8, a later run counted their values, and marked them as not repaired.
func TestARepairFindsValuesThatAnEarlierReleaseLeftInOther(t *testing.T) {
	for _, mark := range []string{"", "2:1"} {
		w := inferredTable(t, Layout{TypeChanges: TypesOther}, `{"n":1}`)
		w.add(0, `{"n":1.5}`, `{"none":null,"empty":[]}`)
		w.export()
		_, err := iceberg.WithProperties(t.Context(), catalogOf(w.bucket), w.table(), map[string]string{keyMisfits: "", keyRepaired: mark})
		must(t, err)
		files := w.keys("data/")
		w.export()
		same(t, w.keys("data/"), files)
		w.request.Layout.TypeChanges = TypesRewrite
		w.export()
		w.checkColumn("n", "double: 1 1.5 -")
		w.checkInOther(0)
	}
}
