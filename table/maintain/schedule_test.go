package maintain

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

//go:embed testdata/planned-v1.golden
var plannedGolden string

// enlarge adds entries for files that need no maintenance. It returns a function that maintains the table in a new
// process, which cannot read their manifest.
func (w *world) enlarge() (maintainRecent func() Report) {
	table := w.commit(w.other, func(t *iceberg.Table) (change iceberg.Change) {
		for i := range largeFiles {
			change.Add = append(change.Add, iceberg.DataFile{Path: t.Storage.Path(fmt.Sprint("data/", t.LastSequenceNumber, "-", i)), Rows: 1, Size: targetBytes, Values: iceberg.DayTuple(nil)})
		}
		return change
	})
	bucket := objectstoretest.NewFaulty(w.memory, nil,
		objectstoretest.Rule{When: objectstoretest.KeyContains(fmt.Sprint(table.Current().ID, "-m")), Then: objectstoretest.Refuse()})
	return func() Report {
		return must(Run(w.Context(), iceberg.NewDirectory(iceberg.NewStorage("s3://lake/t", bucket)), Options{Rewrite: rewriteRows}))
	}
}

// smallRows counts the rows outside the files of enlarge.
func (w *world) smallRows() int {
	files := slices.DeleteFunc(w.files(), func(f iceberg.DataFile) bool { return f.Size == targetBytes })
	return len(must(liveRows(w.Context(), w.load(), files, iceberg.DeletesOf(files))))
}

func TestPlanningCoversAllFilesOnlyOnceAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		maintainRecent, old := w.enlarge(), w.add(1, 2)
		w.expect(w.maintain(), Report{})
		note := string(must(w.load().Storage.Read(t.Context(), plannedKey)))
		w.expect(strings.Replace(note, w.load().UUID, "UUID", 1), plannedGolden)
		time.Sleep(2 * planInterval)
		w.expect(maintainRecent(), Report{}) // nothing has changed
		must(iceberg.Update(t.Context(), w.catalog, func(*iceberg.Table) (*iceberg.Change, error) {
			return &iceberg.Change{Rewrite: true}, nil
		}))
		w.expect(maintainRecent(), Report{}) // nor with a snapshot that has the same files
		w.add(2, 1)
		w.maintain()
		for range mergeCount - 1 {
			w.add(1, 10)
			w.expect(maintainRecent(), Report{})
		}
		w.deleteRows(old, 0) // it must not be taken for dangling
		w.deleteRows(w.add(1, 10), 0)
		w.expect(maintainRecent(), Report{RewrittenFiles: mergeCount + 1, WrittenFiles: 1})
		w.expect(w.smallRows(), 81)
		time.Sleep(planInterval)
		w.expect(w.maintain(), Report{RewrittenFiles: 2, WrittenFiles: 1})
		w.expect(w.smallRows(), 81)
	})
}

func TestPlanningKeepsSharedDeletesWhileAnyDataFileNeedsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		maintainRecent, old := w.enlarge(), w.add(1, 10)
		w.maintain()
		for range mergeCount {
			w.add(1, 10)
		}
		w.deleteRows(iceberg.DataFile{Values: old.Values}, 0)
		w.expect(maintainRecent(), Report{RewrittenFiles: mergeCount, WrittenFiles: 1})
		time.Sleep(planInterval)
		w.expect(w.maintain(), Report{})
		w.expect(w.smallRows(), 81)
		w.commit(w.other, func(*iceberg.Table) iceberg.Change { return iceberg.Change{Remove: []iceberg.DataFile{old}} })
		time.Sleep(planInterval)
		w.expect(w.maintain(), Report{RewrittenFiles: 1})
	})
}

func TestPlanningMergesNoFilesThatHaveManyRows(t *testing.T) {
	w := newWorld(t, nil)
	for range mergeCount {
		w.add(1, 10)
	}
	w.expect(must(Run(t.Context(), w.catalog, Options{Rewrite: rewriteRows, FullRows: 10})), Report{})
}

func TestPlanningReadsALargeAppendOnlyOnce(t *testing.T) {
	w := newWorld(t, nil)
	for range 2 {
		maintainRecent := w.enlarge()
		w.add(1, 1)
		w.maintain()
		w.expect(maintainRecent(), Report{})
	}
}
