//go:build integration

package export

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestAnEmptyTableGetsItsPartitionsDespiteAKillAtAnyRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTableWorld(t, 1)
		w.request.Layout = Layout{Schema: SchemaInfer, PartitionBy: "truncate(10,s.the n)", Compression: "none"}
		w.export()
		w.request.Layout.PartitionBy = ""
		w.add(0, `{"s":{"the n":1}}`, `{"s":{"the n":-1}}`, `{}`, `[]`, `{"s":{"the n":9}}`, `{"s":{}}`)
		for n, before, err := 1, w.bucket, errStale; err != nil; n++ {
			w.bucket = before.Clone()
			_, err = w.try(objectstoretest.NewFaulty(w.bucket, nil,
				objectstoretest.Rule{When: objectstoretest.Times(n, math.MaxInt, objectstoretest.Always()), Then: objectstoretest.Refuse()}))
			w.export()
			w.checkEachOnce()
			same(t, w.partitions(), []string{"-10: 1", "0: 2", "null: 2"})
		}
		w.request.Layout.PartitionBy = "truncate(10,s.the n)"
		w.export()
		w.request.Layout.PartitionBy = "s.the_n"
		_, err := w.try(w.bucket)
		rejected(t, err, "created with --partition-by truncate(10,s.the_n)")
	})
}

func TestUpsertsMoveKeysBetweenPartitionsAndSpecs(t *testing.T) {
	for _, deletes := range []string{DeletesPosition, DeletesRewrite} {
		w, random := newKeyedWorld(t, 1), rand.New(rand.NewPCG(1, 2))
		w.request.Layout.Deletes = deletes
		for round := range 14 {
			for range 20 {
				w.put(0, fmt.Sprint(random.IntN(100)), []string{"", "a1", "a2", "b"}[random.IntN(4)])
			}
			if round == 2 {
				_, err := iceberg.AddPartitioning(t.Context(), catalogOf(w.bucket), []iceberg.PartitionTerm{{Column: "value", Transform: "truncate[1]"}})
				must(t, err)
			}
			w.export()
			w.checkState()
			table, data, deletesOf := w.live()
			content := w.files(".parquet")
			for _, file := range data {
				for _, d := range deletesOf[file.Path] {
					same(t, d.Partition(), file.Partition())
				}
				key, _ := table.Storage.Key(file.Path)
				for _, row := range rowsOf[struct {
					Value  string `parquet:"value"`
					Offset int64  `parquet:"offset"`
				}](t, content[key]) {
					if row.Offset >= 40 {
						same(t, string(file.Values.Split()[0].Bytes), row.Value[:1])
					}
				}
			}
		}
		if !slices.ContainsFunc(w.table().Snapshots, func(s *iceberg.Snapshot) bool { return s.Summary["operation"] == "replace" }) {
			t.Error("no files were merged")
		}
	}
}
