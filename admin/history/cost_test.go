package history

import (
	"context"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/metastore/command"
)

// leaves are the sealed parts of a manifest, by base offset. It notes those that are opened.
type leaves struct {
	items  map[int64][]command.Item
	opened []int64
}

func (l *leaves) Open(_ context.Context, reference command.Reference) ([]command.Item, error) {
	l.opened = append(l.opened, reference.BaseOffset)
	return l.items[reference.BaseOffset], nil
}

func day(number int) int64 { return time.Date(2026, 1, number, 0, 0, 0, 0, time.UTC).UnixMilli() }

func TestObjectsAreCountedByMonthAndByWhatARetentionWouldRemove(t *testing.T) {
	tree, offset := &leaves{items: map[int64][]command.Item{}}, int64(0)
	var top []command.Item
	for _, days := range [][]int{{1, 2}, {3, 4}, {30, 33}, {34, 40}, {5, 6}} { // the last ones have come late
		var items []command.Item
		for _, number := range days {
			at := day(number)
			items = append(items, command.SegmentEntry{
				BaseOffset: offset, EndOffset: offset + 1, ObjectBytes: 10, MinTimestamp: at, MaxTimestamp: at,
				FirstAppendedAt: day(45), LastAppendedAt: day(45),
			})
			offset++
		}
		s := command.Summarize(items)
		tree.items[s.BaseOffset] = items
		top = append(top, command.Reference{
			Level: 1, BaseOffset: s.BaseOffset, EndOffset: s.EndOffset, Segments: s.Segments, ObjectBytes: s.ObjectBytes,
			MinTimestamp: s.MinTimestamp, MaxTimestamp: s.MaxTimestamp, FirstAppendedAt: day(45), LastAppendedAt: day(45),
		})
	}
	sums := &tally{now: day(45), months: map[string]view.HistoryMonth{}, savings: []view.Saving{{RetentionMs: 7 * dayMs}}}
	if err := sums.addLog(t.Context(), tree, 1, top); err != nil {
		t.Fatal(err)
	}
	for _, diff := range []string{
		cmp.Diff(map[string]view.HistoryMonth{
			"2026-01": {Month: "2026-01", Objects: 6, Bytes: 60}, "2026-02": {Month: "2026-02", Objects: 3, Bytes: 30},
		}, sums.months),
		cmp.Diff([]view.Saving{{RetentionMs: 7 * dayMs, Objects: 6, Bytes: 60}}, sums.savings),
		cmp.Diff([]int64{0, 4, 6}, tree.opened), // for the log start, a month's end, and the retention's
	} {
		if diff != "" {
			t.Error(diff)
		}
	}
}
