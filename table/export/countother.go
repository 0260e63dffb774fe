package export

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/datafile"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/rewrite"
)

// maxCountedBytes limits the data that countOther reads, so that it does not hold up the export of a large table.
const maxCountedBytes = 1 << 30

// countedOnly is the value of repairMark.basis after misfits were counted but not repaired. A later repair must still
// examine the whole table.
const countedOnly = 1

// countOther counts the misfits in the "other" column of files that were written without counting them. It is used
// for tables that are not being repaired. Column statistics are not enough, so it reads the files in which "other" is
// non-null: that column also holds null members and empty lists, which are not misfits.
func (e *Export) countOther(ctx context.Context, plan *Plan) error {
	t, other := e.Table, plan.Columns.Of(columns.Other)
	if other == nil || other.ID == 0 {
		return nil
	}
	if _, unreadable := datafile.Columns(t.loaded.Schema().Fields); unreadable != nil {
		e.warn("earlier values in the column other are not counted, because %s", unreadable)
	} else if err := e.recount(ctx, plan, other); err != nil && !errors.Is(err, errStale) { // the next run tries again
		return fmt.Errorf("%w: count the values in the column other: %w", ErrMaintenance, err)
	}
	return nil
}

func (e *Export) recount(ctx context.Context, plan *Plan, other *columns.Column) error {
	t := e.Table
	live, err := liveFilesAfter(ctx, t.loaded, 0, func(f *iceberg.DataFile) bool {
		return f.NullCounts[other.ID] < f.Rows
	})
	if err != nil {
		return err
	}
	slices.Reverse(live.data) // newest files first: field types drift over time, so these tend to have the most misfits
	room, skipped := min(maxCountedBytes, plan.Layout.rewriteBytes()), int64(0)
	files := live.where(func(f *iceberg.DataFile) bool {
		if _, err := t.loaded.Storage.Key(f.Path); err != nil || !f.Plain() || room <= 0 || slices.ContainsFunc(
			live.deletes[f.Path], func(d iceberg.DataFile) bool { return d.Content == iceberg.EqualityDeletes }) {
			skipped++
			return false
		}
		room -= f.Size
		return true
	})
	count := &rewrite.Repair{Columns: plan.Columns, Declared: plan.Layout.Schema != SchemaInfer, CountOnly: true}
	if _, err := count.Survey(ctx, t.loaded, files, live.deletes, nil); err != nil {
		return err
	}
	if more := valuesIn(count.Misfits) - valuesIn(MisfitsOf(t.loaded)); more > 0 || more < 0 && skipped == 0 {
		if err := t.commitReplacement(ctx, &replacement{repair: count}); err != nil {
			return err
		}
	}
	if skipped > 0 {
		e.warn("earlier values in the column other are not counted in %s, so the table may be incomplete: query that "+
			"column, or repair the table with --type-changes rewrite", human.Count(skipped, "file"))
	}
	mark := repairMark{t.loaded.Current().SequenceNumber, countedOnly}
	table, err := iceberg.WithProperties(ctx, t.Catalog, t.loaded, map[string]string{keyRepaired: mark.String()})
	if err == nil {
		t.loaded = table
	}
	return err
}
