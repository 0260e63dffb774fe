//go:build integration

package export

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// The process dies before and after each request, or goes on after that one has failed. The table is new, or gains a
// column.
//
//suite:compat
func TestAFaultAtAnyRequestLeavesEachOffsetOnceInATable(t *testing.T) {
	for _, test := range []struct {
		fault        objectstoretest.Fault
		dies, exists bool
	}{
		{objectstoretest.Refuse(), true, false}, {objectstoretest.LoseAnswer(), true, false},
		{objectstoretest.LoseAnswer(), true, true}, {objectstoretest.LoseAnswer(), false, true},
	} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				for n, reached := 1, true; reached; n++ {
					w := newTableWorld(t, 2)
					w.request.Layout.Schema, w.request.Layout.PartitionBy = SchemaInfer, ByDay
					if test.exists {
						w.add(0, `{"old":1}`)
						w.export()
					}
					w.add(0, objects(2)...)
					w.add(1, `{"n":1}`, `torn`)
					rules := []objectstoretest.Rule{{When: objectstoretest.Times(n, n, objectstoretest.Always()), Then: test.fault}}
					if test.dies {
						rules = append(rules, objectstoretest.Rule{When: objectstoretest.Times(n, math.MaxInt, objectstoretest.Always()), Then: objectstoretest.Refuse()})
					}
					var calls atomic.Int64
					_, err := w.try(objectstoretest.NewFaulty(w.bucket, func(objectstoretest.Call, objectstoretest.Fault) { calls.Add(1) }, rules...))
					if reached = calls.Load() >= int64(n); !reached && n < 40 || err != nil && !errors.Is(err, objectstore.ErrUnavailable) {
						t.Fatalf("request %d: %v", n, err)
					}
					w.add(0, `{"n":3}`)
					w.export()
					w.checkEachOnce()
					if files, _ := w.listed(); len(w.keys("data/")) != len(files) || len(w.keys(workPrefix)) > 0 {
						t.Fatalf("request %d has left %v", n, w.keys(""))
					}
				}
			})
		})
	}
}

func TestRunsThatIgnoreEachOthersClaimWriteEachOffsetOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTableWorld(t, 2)
		for round := range 20 {
			w.add(round%2, objects(2)...)
			var runs sync.WaitGroup
			for range 3 {
				e := w.process(w.bucket)
				e.Note = nil
				runs.Go(func() {
					if _, err := e.All(t.Context(), cluster{w}, w.wanted()); err != nil && !errors.Is(err, ErrBusy) {
						t.Errorf("round %d: %v", round, err)
					}
				})
			}
			runs.Wait()
			w.checkEachOnce()
		}
	})
}

// Each case starts with the snapshots 0: firn, 1: another engine, 2 and 3: firn, 4: another engine.
func TestThePositionFollowsTheMainBranch(t *testing.T) {
	for _, test := range []struct {
		name    string
		main    int
		expired []int
		tag     bool
		rows    int64
		guessed bool
	}{
		{"no rollback", 4, nil, false, 0, false},
		{"to firn's snapshot", 2, nil, false, 1, false},
		{"to another engine's", 1, nil, false, 2, false},
		{"and the rest has expired", 0, []int{1, 2, 3, 4}, false, 2, false},
		{"and its history has expired", 1, []int{0}, false, 2, false},
		{"to the oldest one left", 2, []int{0, 1}, false, 1, false},
		{"all of firn's have expired", 4, []int{0, 1, 2, 3}, false, 0, true},
		{"a tag has kept an old one", 4, []int{1, 2, 3}, true, 0, true},
	} {
		for _, partitions := range []int{2, maxSummaryPartitions + 1} {
			t.Run(fmt.Sprint(test.name, partitions), func(t *testing.T) {
				w := newTableWorld(t, partitions)
				for i := range 3 {
					w.add(i%2, "a")
					w.export()
					if i != 1 {
						w.commitAsOther()
					}
				}
				snapshots := w.table().Snapshots
				same(t, snapshots[3].Summary[keyPartial] != "", partitions > maxSummaryPartitions)
				w.rollBack(snapshots[test.main])
				if test.tag {
					w.alter(iceberg.TableUpdate{Action: iceberg.SetRef, RefName: "old", Ref: &iceberg.Ref{SnapshotID: snapshots[0].ID, Type: iceberg.Tag}})
				}
				for _, i := range test.expired {
					w.expire(snapshots[i])
				}
				w.add(1, "b")
				same(t, w.export().Rows, test.rows+1)
				w.checkNoted("no snapshot of the table records its position", test.guessed)
				w.checkEachOnce()
			})
		}
	}
}
