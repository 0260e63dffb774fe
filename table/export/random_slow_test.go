//go:build integration

package export

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

//suite:compat
func TestEveryValueOfAnEvolvingSchemaIsInAColumnOrCounted(t *testing.T) {
	for seed := range *evolutionSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w, r := newKeyedWorld(t, 1), rand.New(rand.NewPCG(seed, 0))
			e := evolution{Rand: r, kind: []string{format.Avro, format.Protobuf, format.JSON}[seed%3], registry: w.useRegistry()}
			e.rules = pick(r, []format.Rules{{Backward: true, Lenient: true}, {Forward: true, Lenient: true}, {}, {}})
			layout := &w.request.Layout
			layout.Mode, layout.Compression = pick(r, []string{ModeAppend, ModeUpsert}), "none"
			layout.TypeChanges = pick(r, []string{TypesRewrite, TypesRewrite, TypesAdd, TypesOther})
			optsIn := layout.TypeChanges == TypesOther
			if optsIn { // without a repair, an upsert table goes on counting the values of replaced rows
				layout.Mode = ModeAppend
			}
			var written []map[int]any
			for run := range 6 {
				for range 1 + r.IntN(3) {
					e.register(t)
					for _, v := range []schemaVersion{e.versions[len(e.versions)-1], pick(r, e.versions)} {
						row, values := fields{}, map[int]any{}
						for _, f := range v.fields {
							if r.IntN(8) > 0 {
								values[f.id] = pick(r, f.values)
								row[f.name()] = f.nest(values[f.id])
							}
						}
						w.put(0, fmt.Sprint(r.IntN(20)), v.encode(t, row))
						written = append(written, values)
					}
				}
				if optsIn && run == 4 {
					layout.TypeChanges = TypesRewrite
				}
				w.export()
				missing := w.checkValues(written)
				w.checkInOther(missing)
				if missing > 0 && e.kind != format.JSON && !optsIn {
					t.Errorf("%d valid values have no column; notes %q", missing, w.notes)
				}
				if t.Failed() {
					t.Fatalf("run %d, %+v: %s", run, *layout, w.table().Properties[keyColumns])
				}
			}
		})
	}
}

//suite:compat
func TestARandomHistoryOfUpsertsEqualsAMap(t *testing.T) {
	for seed := range uint64(4) {
		synctest.Test(t, func(t *testing.T) {
			w, random := newKeyedWorld(t, 3), rand.New(rand.NewPCG(seed, 0))
			w.request.Layout.Deletes = []string{DeletesPosition, DeletesRewrite}[seed%2]
			w.put(0, "first", "v")
			w.export()
			for range 20 {
				for range 1 + random.IntN(20) {
					key := random.IntN(40)
					w.put(key%3, fmt.Sprint("k", key), []string{"", fmt.Sprint(w.clock), fmt.Sprint(w.clock)}[random.IntN(3)])
				}
				switch before := w.table().Current(); random.IntN(5) {
				case 0:
					w.failAt(1+random.IntN(80), objectstoretest.LoseAnswer(), random.IntN(2) == 0)
				case 1:
					w.onFirstCommit(func(commit func() error) error { w.compactAsOther(); return commit() })
				case 2:
					w.onFirstCommit(func(commit func() error) error { commit(); w.compactAsOther(); return errors.New("502") })
				case 3: // another process commits the same plan first
					w.onFirstCommit(func(commit func() error) error { w.export(); return commit() })
				case 4:
					w.export()
					w.rollBack(before)
				}
				w.export()
				w.checkState()
			}
		})
	}
}
