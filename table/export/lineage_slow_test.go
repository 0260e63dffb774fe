//go:build integration

package export

import (
	"slices"
	"testing"

	"github.com/firnlog/firn/broker/record"
)

func TestTheSplitsOfAPlanFollowItsRecordsAndNotItsGaps(t *testing.T) {
	plan := func(runs []int, gap int64) (splits, largest int) {
		w := newWorld(t, 1)
		w.request.SplitBytes = 200_000
		for i, batches := range runs {
			w.logs[0].end += int64(min(i, 1)) * gap
			for range batches {
				w.add(0, objects(100)...)
			}
		}
		_, plan := w.begin()
		for _, r := range plan.Ranges() {
			largest = max(largest, len(slices.DeleteFunc(slices.Clone(w.logs[0].batches), func(b record.Batch) bool {
				return b.BaseOffset() < r.From || b.BaseOffset() >= r.To
			})))
		}
		same(t, w.export().Rows, int64(len(w.written)))
		return len(plan.Splits), largest
	}
	for _, runs := range [][]int{{0, 1}, {50, 1}, {0, 800}, {400, 400}, {1, 400, 0, 400}} {
		splits, largest := plan(runs, 0)
		for _, gap := range []int64{1e6, ceiling} {
			if gotSplits, gotLargest := plan(runs, gap); gotSplits > 3*splits || gotLargest > 2*largest {
				t.Errorf("%v batches with gaps of %d: %d splits of up to %d batches, but %d of %d without gaps", runs, gap,
					gotSplits, gotLargest, splits, largest)
			}
		}
	}
}
