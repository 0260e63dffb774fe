package maintain

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestManifestsAreReadInParallel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 30 * time.Millisecond
		w := newWorld(t, nil)
		var last iceberg.DataFile
		for range 64 {
			last = w.add(0, 1)
		}
		expect := func(what string, most int, work func(iceberg.Catalog, *iceberg.Table)) {
			catalog := iceberg.NewDirectory(iceberg.NewStorage("s3://lake/t", objectstoretest.NewFaulty(w.memory, nil,
				objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Delay(roundTrip)})))
			table, began := must(catalog.Load(t.Context())), time.Now()
			work(catalog, table)
			if time.Since(began) > time.Duration(most)*roundTrip {
				t.Errorf("%s takes %d round trips", what, time.Since(began)/roundTrip)
			}
		}
		expect("listing the files", 4, func(_ iceberg.Catalog, table *iceberg.Table) {
			must(table.Files(t.Context(), table.Current()))
		})
		expect("finding the files of all snapshots", 6, func(_ iceberg.Catalog, table *iceberg.Table) {
			must(usedPaths(t.Context(), table))
		})
		expect("removing a file", 20, func(catalog iceberg.Catalog, _ *iceberg.Table) {
			w.commit(catalog, func(*iceberg.Table) iceberg.Change { return iceberg.Change{Remove: []iceberg.DataFile{last}} })
		})
	})
}
