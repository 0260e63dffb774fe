package export

import (
	"fmt"
	"slices"
	"testing"

	"github.com/firnlog/firn/table/iceberg"
)

// partitions describes the files whose only partition value is a number or null.
func (w *tableWorld) partitions() (list []string) {
	files, _ := w.listed()
	for _, file := range files {
		if value := file.Values.Split()[0]; value.Kind == iceberg.NullKind {
			list = append(list, fmt.Sprint("null: ", file.Rows))
		} else {
			list = append(list, fmt.Sprint(value.Number, ": ", file.Rows))
		}
	}
	slices.Sort(list)
	return list
}

func TestAMistakenPartitioningCanBeCorrectedAndMisfitsCountOnce(t *testing.T) {
	w := newTableWorld(t, 1)
	w.request.Layout = Layout{Schema: SchemaInfer, PartitionBy: "typo"}
	w.export()
	w.add(0, append(slices.Repeat([]string{`{"n":1}`}, 10), `{"n":"n/a"}`)...)
	for by, want := range map[string]string{"": "no sampled record", "day(n)": "it has the type long", "bucket(2,n),bucket(3,n)": "twice"} {
		w.request.Layout.PartitionBy = by
		_, err := w.try(w.bucket)
		rejected(t, err, want)
	}
	w.request.Layout.PartitionBy = "n"
	same(t, w.export().Misfits[0].Values, int64(1))
	same(t, w.partitions(), []string{"1: 10", "null: 1"})
}

func TestErasureRemovesAKeyThatIsAPartitionValue(t *testing.T) {
	for _, mode := range []string{ModeAppend, ModeUpsert} {
		w := newSecretWorld(t, mode)
		_, err := iceberg.AddPartitioning(t.Context(), catalogOf(w.bucket), []iceberg.PartitionTerm{{Column: "key", Transform: "identity"}})
		must(t, err)
		w.export()
		files, _ := w.listed()
		if !slices.ContainsFunc(files, func(f iceberg.DataFile) bool { return f.SpecID == 1 && string(f.Values.Split()[0].Bytes) == secret }) {
			t.Fatal("the secret has no partition")
		}
		_, err = w.erase(w.bucket, w.order())
		must(t, err)
		w.checkErased()
	}
}

func TestTooManyPartitionsFailBeforeAFileIsStored(t *testing.T) {
	w := newTableWorld(t, 1)
	w.request.Layout.PartitionBy, w.request.SplitBytes = "offset", 1<<30
	w.add(0, slices.Repeat([]string{"v"}, maxRangePartitions+1)...)
	_, err := w.try(w.bucket)
	rejected(t, err, "bucket(N,FIELD)")
	same(t, len(w.keys("data/")), 0)
}
