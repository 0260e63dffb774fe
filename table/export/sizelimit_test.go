package export

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/table/iceberg"
)

// sizeLimited is a catalog that rejects a commit after which the table's metadata would exceed a limit.
type sizeLimited struct {
	iceberg.Catalog
	limit int
}

func (c sizeLimited) Load(ctx context.Context) (*iceberg.Table, error) {
	return c.limited(c.Catalog.Load(ctx))
}

func (c sizeLimited) Commit(ctx context.Context, base *iceberg.Table, commit iceberg.Commit) (*iceberg.Table, error) {
	if next, err := base.Apply(commit); err == nil && next.Size() > c.limit {
		return nil, errors.New("the metadata is too large")
	}
	return c.limited(c.Catalog.Commit(ctx, base, commit))
}

func (c sizeLimited) limited(table *iceberg.Table, err error) (*iceberg.Table, error) {
	if err == nil {
		table.MaxMetadataBytes = c.limit
	}
	return table, err
}

func (w *tableWorld) limitSize(limit int) {
	w.wrap = func(c iceberg.Catalog) iceberg.Catalog { return sizeLimited{c, limit} }
}

func (w *tableWorld) exportTimes(runs int) {
	w.t.Helper()
	for range runs {
		w.add(0, "v")
		w.export()
	}
}

func TestSizeLimitOfACatalogIsNeverReached(t *testing.T) {
	for name, test := range map[string]struct{ partitions, propertyBytes int }{
		"snapshots": {1, 0}, "large properties": {1, 15_000}, "many partitions": {maxSummaryPartitions + 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTableWorld(t, test.partitions)
				w.request.Layout.Properties = map[string]string{"comment": strings.Repeat("c", test.propertyBytes)}
				w.limitSize(30_000)
				w.exportTimes(50)
				w.checkEachOnce()
				if count := len(w.table().Snapshots); count < 3 {
					t.Errorf("only %d snapshots are left", count)
				}
			})
		})
	}
}

func TestSizeLimitThatWasReachedDoesNotStopTheTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTableWorld(t, 1)
		w.exportTimes(30)
		w.limitSize(w.table().Size())
		w.exportTimes(1)
		w.checkEachOnce()
	})
}

func TestSizeLimitDoesNotExpireSnapshotsThatTheUserKeeps(t *testing.T) {
	for _, layout := range []Layout{
		{Maintain: "false"}, {Properties: map[string]string{iceberg.PropertyMaxSnapshotAge: "86400000"}},
	} {
		w := newTableWorld(t, 1)
		w.exportTimes(20)
		before := w.table()
		w.limitSize(before.Size() + 3000)
		w.request.Layout = layout
		w.exportTimes(1)
		same(t, w.table().Snapshots[0].ID, before.Snapshots[0].ID)
	}
}
