//go:build integration

package export

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestAppendsReadNoOldManifestOfALargeTable(t *testing.T) {
	for _, nulls := range []int64{1, 0} { // without nulls in "other", the files are too large for a repair
		synctest.Test(t, func(t *testing.T) {
			w := inferredTable(t, Layout{}, `{"price":1}`)
			w.add(0, `{"price":1.5}`, `{"price":"a misfit"}`)
			w.export()
			table, err := iceberg.Update(t.Context(), catalogOf(w.bucket), func(table *iceberg.Table) (*iceberg.Change, error) {
				change, counts := new(iceberg.Change), map[int]int64{table.Schema().Find("other").ID: nulls}
				for i := range 2000 {
					change.Add = append(change.Add, iceberg.DataFile{Path: table.Storage.Path(fmt.Sprint("data/", i)), Rows: 1, Size: 128 << 20, NullCounts: counts})
				}
				return change, nil
			})
			must(t, err)
			w.export()
			guarded := objectstoretest.NewFaulty(w.bucket, nil,
				objectstoretest.Rule{When: objectstoretest.KeyContains(fmt.Sprint(table.Current().ID, "-m")), Then: objectstoretest.Refuse()})
			for range 9 {
				w.add(0, `{"price":2}`)
				_, err := w.try(guarded)
				must(t, err)
			}
			same(t, len(w.keys("data/firn-")), 2) // the change of type, and a merge
		})
	}
}
