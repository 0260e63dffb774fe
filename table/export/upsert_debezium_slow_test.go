//go:build integration

package export

import (
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestADefaultReachesEarlierRowsThroughKillsAndRollbacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for n, reached := 1, true; reached; n++ {
			w := newDebeziumWorld(t, SchemaConnect)
			w.addDefault()
			before := w.table().Current()
			if n%2 == 0 { // as in a table of an earlier release
				must(t, w.bucket.Delete(t.Context(), w.keys("_firn/upserts-")[0]))
			}
			reached = w.failAt(n, objectstoretest.LoseAnswer(), true)
			for range 2 {
				w.export()
				w.checkOrders("early 1 a 7", "null 2 b 0")
				w.rollBack(before)
			}
		}
	})
}
