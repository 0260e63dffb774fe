//go:build integration

package export

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

//suite:release
func TestTheFilesOfAKilledRunAreDeleted(t *testing.T) {
	for _, mode := range []string{ModeAppend, ModeUpsert} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newKeyedWorld(t, 1)
				w.request.Layout.Mode = mode
				for i := range 7 { // the next file starts a merge
					w.put(0, fmt.Sprint(i), "v")
					w.export()
				}
				w.put(0, "7", "v")
				// An earlier attempt has left a file of the same plan.
				plan, _, err := w.process(w.bucket).Open(t.Context(), cluster{w.tableWorld}, w.wanted())
				must(t, err)
				must(t, w.table().Storage.Write(t.Context(), dataPrefix(plan.ID)+"attempt.parquet", []byte("rows")))
				before, log := w.bucket, w.logs[0]
				for request, killed := 1, true; killed; request++ {
					w.bucket, w.logs[0] = before.Clone(), log
					dying, reached := dyingAt(w.bucket, request)
					_, _ = w.try(dying)
					killed = reached()
					time.Sleep(49 * time.Hour)
					w.put(0, "8", "v")
					w.export()
					if left := w.unreferenced(); len(left) > 0 || len(w.rows()) != 9 {
						t.Fatalf("a kill at request %d has left %v, and the rows %v", request, left, w.rows())
					}
				}
			})
		})
	}
}
