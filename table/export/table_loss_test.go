package export

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

// neighbor is a table whose catalog is elsewhere, and whose files are in the location of another table.
type neighbor struct {
	iceberg.Catalog
	files *iceberg.Storage
}

func (n neighbor) withFiles(table *iceberg.Table, err error) (*iceberg.Table, error) {
	if err == nil {
		table.Storage = n.files
	}
	return table, err
}

func (n neighbor) Load(ctx context.Context) (*iceberg.Table, error) {
	return n.withFiles(n.Catalog.Load(ctx))
}

func (n neighbor) Create(ctx context.Context, definition iceberg.Definition) (*iceberg.Table, error) {
	return n.withFiles(n.Catalog.Create(ctx, definition))
}

func (n neighbor) Commit(ctx context.Context, base *iceberg.Table, commit iceberg.Commit) (*iceberg.Table, error) {
	return n.withFiles(n.Catalog.Commit(ctx, base, commit))
}

func TestARunDeletesNoFileOfAnotherTableInItsLocation(t *testing.T) {
	for name, leave := range map[string]func(*Export, *Plan) error{
		"a run was killed after its commit": func(e *Export, plan *Plan) error {
			return e.Work().write(context.Background(), openPlanKey(plan.Table.Previous), plan)
		},
		"a plan was dropped during its commit": func(e *Export, plan *Plan) error {
			before := Table{loaded: &iceberg.Table{Metadata: &iceberg.Metadata{}, Storage: e.Table.loaded.Storage}}
			return before.drop(context.Background(), plan)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTableWorld(t, 1)
				w.add(0, "a")
				w.export()
				w.add(0, "a")
				e, plan := w.write()
				_, err := e.Table.Commit(t.Context(), plan)
				must(t, err)
				must(t, leave(e, plan))
				other := neighbor{catalogOf(objectstore.NewMemory()), w.table().Storage}
				w.wrap = func(iceberg.Catalog) iceberg.Catalog { return other }
				for range 3 {
					w.add(0, "b")
					w.export()
					time.Sleep(droppedGrace)
				}
				same(t, w.rows(), []string{"0/0", "0/1"})
			})
		})
	}
}

func TestALateRunKeepsRowsWhoseRecordsWereDeleted(t *testing.T) {
	for _, whileReading := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newKeyedWorld(t, 1)
			w.put(0, "old", "only in the table")
			w.put(0, "k", "1")
			w.export()
			w.policy = Compaction{Compacts: true, DeleteRetention: time.Hour}
			time.Sleep(2 * time.Hour)
			w.logs[0].end++ // a transaction's marker
			w.put(0, "k", "2")
			if whileReading {
				w.reads.Store(0)
				w.onRead = func() { w.logs[0].start = w.reads.Load() - 1 } // as the second read starts
				_, err := w.try(w.bucket)
				rejected(t, err, "were deleted")
			}
			w.onRead, w.logs[0].start = nil, 1 // by an earlier cleanup policy
			result := w.export()
			w.checkState()
			same(t, result.Gaps, []Range{{From: 2, To: 4}})
		})
	}
}

func TestUpsertsStopIfTheKeyColumnWasDropped(t *testing.T) {
	w := newKeyedWorld(t, 1)
	w.put(0, "k", "1")
	w.export()
	w.alterColumns(func(s *iceberg.Schema) { s.Find("key").Name = "id" })
	w.put(0, "k", "2")
	w.export()
	w.checkState()
	w.alterColumns(func(s *iceberg.Schema) {
		s.Fields = slices.DeleteFunc(s.Fields, func(f iceberg.Field) bool { return f.Name == "id" })
	})
	w.put(0, "k", "3")
	_, err := w.try(w.bucket)
	same(t, w.values("value"), []string{"2"})
	rejected(t, err, "column key was dropped")
}
