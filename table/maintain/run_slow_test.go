//go:build integration

package maintain

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestManifestsAreMerged(t *testing.T) {
	w := newWorld(t, nil)
	for day := range int32(maxSmallManifests) {
		w.add(day, 1)
	}
	before := w.files()
	w.expect(w.maintain(), Report{MergedManifests: maxSmallManifests})
	table := w.load()
	w.expect(len(must(table.Storage.Manifests(t.Context(), table.Current()))), 1)
	w.expect(slices.EqualFunc(w.files(), before, func(a, b iceberg.DataFile) bool {
		return a.Path == b.Path && a.SequenceNumber == b.SequenceNumber && a.Values == b.Values
	}), true)
}

func TestAnInterruptedExpiryIsFinishedByTheNext(t *testing.T) {
	for call, failed := 1, true; failed; call++ {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, nil)
			w.deleteRows(w.add(1, 1), 0)
			w.maintain()
			w.add(1, 1)
			w.check()
			time.Sleep(2 * defaultMaxAge)
			w.bucket.SetRules(
				objectstoretest.Rule{When: objectstoretest.Times(call, call, objectstoretest.Always()), Then: objectstoretest.LoseAnswer()},
				objectstoretest.Rule{When: objectstoretest.Times(call, 1<<30, objectstoretest.Always()), Then: objectstoretest.Refuse()})
			_, err := Run(t.Context(), w.catalog, Options{})
			failed = err != nil
			w.bucket.SetRules()
			w.check()
			w.add(1, 1)
			time.Sleep(2 * defaultMaxAge)
			w.maintain()
			w.checkNoOrphans()
			w.expect(len(w.load().Snapshots), 1)
		})
	}
}
