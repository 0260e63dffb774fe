package export

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/typed/typedtest"
)

// Without the counts, a reader may conclude from the bounds that all rows match a filter, and delete or count them.
func TestManifestsCountTheNaNsOfEachFile(t *testing.T) {
	for _, mode := range []string{ModeAppend, ModeUpsert} { // upserts use the writer of merges and erasures
		w := newKeyedWorld(t, 1)
		w.request.Layout.Mode = mode
		encode := w.useRegistry().Avro("t-value", typedtest.Record(
			`{"name":"d","type":"double"},{"name":"f","type":"float"},{"name":"n","type":"long"}`))
		for run, numbers := range [][]float64{{1, math.NaN(), 5, math.NaN()}, {7}} {
			for i, number := range numbers {
				w.put(0, fmt.Sprint(run, i), encode(fields{"d": number, "f": float32(number), "n": -1}))
			}
			w.export()
		}
		files, _ := w.listed()
		slices.SortFunc(files, func(a, b iceberg.DataFile) int { return int(a.SequenceNumber - b.SequenceNumber) })
		var got []map[int]int64
		for _, file := range files {
			got = append(got, file.NaNCounts)
		}
		d, f := w.table().Schema().Find("d").ID, w.table().Schema().Find("f").ID
		same(t, got, []map[int]int64{{d: 2, f: 2}, {d: 0, f: 0}})
	}
}
