//go:build integration

package export

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

//suite:release
func TestErasureSurvivesAKillAtAnyRequest(t *testing.T) {
	for _, mode := range []string{ModeAppend, ModeUpsert} {
		synctest.Test(t, func(t *testing.T) {
			w := newSecretWorld(t, mode)
			_, err := w.try(objectstoretest.NewFaulty(w.bucket, nil, objectstoretest.Rule{When: objectstoretest.KeyContains("-snap-"), Then: objectstoretest.Refuse()}))
			rejected(t, err, "refused") // the plan stays open
			if traces := fmt.Sprint(w.traces()); !strings.Contains(traces, ".parquet") || !strings.Contains(traces, ".jsonl") ||
				mode == ModeUpsert && !strings.Contains(traces, ".avro") {
				t.Fatalf("before the erasure, the secret is only in %s", traces)
			}
			erasure, before := w.order(), w.bucket
			for n := 1; err != nil; n++ {
				w.bucket = before.Clone()
				_, err = w.erase(objectstoretest.NewFaulty(w.bucket, nil,
					objectstoretest.Rule{When: objectstoretest.Times(n, n, objectstoretest.Always()), Then: objectstoretest.LoseAnswer()},
					objectstoretest.Rule{When: objectstoretest.Times(n, math.MaxInt, objectstoretest.Always()), Then: objectstoretest.Refuse()}), erasure)
				if rows, err := w.erase(w.bucket, erasure); rows != 5 || err != nil { // three are dead letters
					t.Fatalf("%s, request %d: erased %d rows: %v", mode, n, rows, err)
				}
				w.checkErased()
			}
		})
	}
}

//suite:compat
func TestAnExportAtAnyRequestOfAnErasureLosesNoRow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSecretWorld(t, ModeUpsert)
		w.put(0, "k00", "replaced")
		erasure, before := w.order(), w.bucket
		var reached atomic.Bool
		for n := 1; n == 1 || reached.Swap(false); n++ {
			w.bucket = before.Clone()
			_, err := w.erase(objectstoretest.NewFaulty(w.bucket, func(call objectstoretest.Call, _ objectstoretest.Fault) {
				if call.Number == n {
					reached.Store(true)
					w.export()
				}
			}), erasure)
			if err != nil {
				_, err = w.erase(w.bucket, erasure)
			}
			must(t, err)
			w.checkErased()
		}
	})
}

//suite:compat
func TestAKillAtAnyRequestOfARepairLosesNoValue(t *testing.T) {
	for n, killed := 1, true; killed; n++ {
		synctest.Test(t, func(t *testing.T) {
			w := inferredTable(t, Layout{TypeChanges: TypesOther, PartitionBy: "p"}, `{"n":1,"p":1}`)
			w.add(0, `{"n":1.5,"p":2.5}`)
			w.export()
			w.request.Layout.TypeChanges, killed = TypesRewrite, false
			_, err := w.try(objectstoretest.NewFaulty(w.bucket, func(objectstoretest.Call, objectstoretest.Fault) {},
				objectstoretest.Rule{When: objectstoretest.Times(n, math.MaxInt, objectstoretest.Always()), Then: objectstoretest.Refuse()}))
			if killed = err != nil; !killed && n < 20 {
				t.Fatalf("the failure of request %d was not reported", n)
			}
			w.cells()
			w.export()
			w.checkColumn("n", "double: 1 1.5")
			w.checkColumn("p_2", "double: - 2.5")
			w.checkInOther(0)
		})
	}
}

//suite:compat
func TestAFaultAtAnyRequestLeavesAnUpsertWholeOrAbsent(t *testing.T) {
	for _, test := range []struct {
		fault   objectstoretest.Fault
		dies    bool
		deletes string
	}{{objectstoretest.Refuse(), true, ""}, {objectstoretest.LoseAnswer(), true, DeletesRewrite}, {objectstoretest.LoseAnswer(), false, ""}} {
		synctest.Test(t, func(t *testing.T) {
			for n, reached := 1, true; reached; n++ {
				w := newKeyedWorld(t, 1)
				w.request.Layout.Deletes, w.request.Layout.Maintain = test.deletes, "false" // it counts files and snapshots
				for _, key := range []string{"a", "b", "c"} {
					w.put(0, key, "old")
				}
				w.export()
				before := maps.Clone(w.model)
				w.put(0, "a", "new")
				w.put(0, "b", "")
				w.put(0, "", "no key")
				reached = w.failAt(n, test.fault, test.dies)
				committed := maps.Equal(w.state(), w.model)
				if !committed && !maps.Equal(w.state(), before) || !reached && n < 30 {
					t.Fatalf("request %d has left %v", n, w.state())
				}
				w.export()
				w.checkState()
				if dead := slices.Collect(maps.Values(w.files(".jsonl"))); len(dead) != 1 || bytes.Count(dead[0], []byte("has no key")) != 1 {
					t.Fatalf("request %d: dead letters %q", n, dead)
				}
				if len(w.table().Snapshots) != 2 || len(w.keys("data/")) != 3 {
					t.Fatalf("request %d has left %v", n, w.keys(""))
				}
			}
		})
	}
}
