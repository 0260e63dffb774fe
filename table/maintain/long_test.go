//go:build integration

package maintain

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Every commit writes all listed snapshots, so its bytes grow until expiry starts, and not after that.
//
//suite:release
func TestFiveThousandCommitsStayCheap(t *testing.T) {
	type cost struct{ requests, bytes, withMaintenance int64 }
	w, costs := newWorld(t, nil), make([]cost, 5000)
	for i := range costs {
		w.requests.Store(0)
		w.bytes.Store(0)
		w.add(int32(i/1440), 1)
		costs[i] = cost{requests: w.requests.Load(), bytes: w.bytes.Load()}
		w.maintain()
		costs[i].withMaintenance = w.requests.Load()
	}
	worst := func(costs []cost) (c cost) { // and the mean with maintenance
		for _, other := range costs {
			c = cost{max(c.requests, other.requests), max(c.bytes, other.bytes), c.withMaintenance + other.withMaintenance}
		}
		c.withMaintenance /= int64(len(costs))
		return c
	}
	early, full, late := worst(costs[50:150]), worst(costs[500:1500]), worst(costs[4000:])
	table, objects := w.load(), 0
	size := must(w.memory.Stat(t.Context(), must(table.Storage.Key(table.MetadataLocation)))).Size
	w.memory.List(t.Context(), "", "", func(objectstore.ObjectInfo) error { objects++; return nil })
	t.Logf("%d live files, %d objects, %d snapshots, %d bytes of metadata; commit 100: %+v, 1000: %+v, 5000: %+v",
		len(w.files()), objects, len(table.Snapshots), size, early, full, late)
	if len(w.files()) >= 100 || size >= 2_000_000 || objects > 3*maxSnapshots+100 {
		t.Error("the table is too large")
	}
	if late.requests > early.requests || late.bytes > full.bytes*102/100 || late.withMaintenance > early.withMaintenance*5/4 {
		t.Error("commits have become more expensive")
	}
	files := w.files()
	w.expect(len(must(liveRows(t.Context(), table, files, nil))), len(costs))
}

func BenchmarkCommit(b *testing.B) {
	for _, commits := range []int{100, 1000, 5000} {
		b.Run(fmt.Sprint("after-", commits), func(b *testing.B) {
			w := newWorld(b, nil)
			for range commits {
				w.add(0, 1)
				w.maintain()
			}
			for b.Loop() { // use -benchtime 50x
				w.add(0, 1)
				w.maintain()
			}
		})
	}
}

//suite:compat
func TestExpiryDeletesExactlyTheFilesThatNoSnapshotHas(t *testing.T) {
	for seed := range uint64(4) {
		synctest.Test(t, func(t *testing.T) {
			w, random, deleted := newWorld(t, nil), rand.New(rand.NewPCG(seed, 0)), 0
			w.add(0, 2)
			for range 50 {
				snapshots, files := w.load().Snapshots, w.files()
				some := snapshots[random.IntN(len(snapshots))]
				switch n := random.IntN(10); {
				case n == 0:
					w.setRef(iceberg.Main, iceberg.Branch, some.ID)
				case n == 1:
					w.setRef("tag", iceberg.Tag, some.ID)
				case n == 2:
					w.setRef("branch", iceberg.Branch, some.ID)
				case n <= 4:
					w.cherryPick(some)
				case n <= 7 && len(files) > 0:
					w.deleteRows(files[random.IntN(len(files))], 0)
				default:
					w.add(0, 2)
				}
				time.Sleep(time.Duration(random.IntN(9)) * time.Hour)
				w.check()
				deleted += w.maintain().DeletedFiles
				w.checkNoOrphans()
			}
			if deleted == 0 {
				t.Errorf("seed %d deleted nothing", seed)
			}
		})
	}
}
