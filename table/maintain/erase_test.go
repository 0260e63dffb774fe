package maintain

import (
	"context"
	"testing"

	"github.com/firnlog/firn/table/iceberg"
)

func TestAMergeDoesNotCommitFilesThatAnErasureHasDeletedAsOrphans(t *testing.T) {
	w := newWorld(t, nil)
	w.deleteRows(w.add(0, 3), 0, 1)
	erased := false
	// The steps after the merge fail, because their version of the table has expired.
	report, _ := Run(t.Context(), w.catalog, Options{Rewrite: func(ctx context.Context, table *iceberg.Table, data []iceberg.DataFile, deletes map[string][]iceberg.DataFile) ([]iceberg.DataFile, error) {
		merged := must(rewriteRows(ctx, table, data, deletes))
		_, err := Erase(ctx, w.other, Erasure{
			ID: "one", Abandon: func(context.Context) ([]string, error) { return []string{merged[0].Path}, nil },
			Summary: func(*iceberg.Table) (map[string]string, error) { return nil, nil },
			Filter: func(context.Context, *iceberg.Table, iceberg.DataFile, []iceberg.DataFile) (int64, []iceberg.DataFile, error) {
				return 0, nil, nil
			},
		})
		erased = true
		return merged, err
	}})
	w.expect(erased, true)
	w.expect(report, Report{})
	w.expect(must(liveRows(t.Context(), w.load(), w.files(), iceberg.DeletesOf(w.files()))), []int{2})
}
