//go:build integration

package export

import (
	"errors"
	"math"
	"testing"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// The process dies before and after each request: before the plan, between files, before the commit and after it.
func TestACrashAtAnyRequestLeavesEachOffsetOnce(t *testing.T) {
	for _, fault := range []objectstoretest.Fault{objectstoretest.Refuse(), objectstoretest.LoseAnswer()} {
		for n, crashed := 1, true; crashed; n++ {
			w := busyWorld(t)
			_, err := w.try(objectstoretest.NewFaulty(w.bucket, func(objectstoretest.Call, objectstoretest.Fault) {},
				objectstoretest.Rule{When: objectstoretest.Times(n, n, objectstoretest.Always()), Then: fault},
				objectstoretest.Rule{When: objectstoretest.Times(n, math.MaxInt, objectstoretest.Always()), Then: objectstoretest.Refuse()}))
			if crashed = err != nil; !crashed && n < 30 || crashed && !errors.Is(err, objectstore.ErrUnavailable) {
				t.Fatalf("request %d %s: %v", n, fault, err)
			}
			w.exported()
			w.add(0, `{"n":3}`)
			w.request.SplitBytes = 1000 // other borders, if the plan were made anew
			w.export()
			w.checkEachOnce()
		}
	}
}
