package history

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// leaves are the sealed parts of a manifest, by base offset. It notes those that are opened.
type leaves struct {
	items  map[int64][]command.Item
	mu     sync.Mutex
	opened []int64
}

func (l *leaves) Open(_ context.Context, reference command.Reference) ([]command.Item, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.opened = append(l.opened, reference.BaseOffset)
	slices.Sort(l.opened)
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
	sums := newTally(limits{now: day(45), retentions: []int64{7 * dayMs}})
	items, err := sums.expand(t.Context(), tree, 1, top, new(atomic.Int64))
	if err != nil {
		t.Fatal(err)
	}
	sums.addExpanded(expanded{items: items})
	for _, diff := range []string{
		cmp.Diff(map[string]view.HistoryMonth{
			"2026-01": {Objects: 6, Bytes: 60}, "2026-02": {Objects: 3, Bytes: 30},
		}, byName(sums)),
		cmp.Diff([]view.Saving{{RetentionMs: 7 * dayMs, Objects: 6, Bytes: 60}}, sums.savings),
		cmp.Diff([]int64{0, 4, 6}, tree.opened), // for the log start, a month's end, and the retention's
	} {
		if diff != "" {
			t.Error(diff)
		}
	}
}

func byName(sums *tally) map[string]view.HistoryMonth {
	months := map[string]view.HistoryMonth{}
	for number, sum := range sums.months {
		months[number.String()] = sum
	}
	return months
}

func TestASealedPartIsEstimatedByItsTimesAndKeepsItsSums(t *testing.T) {
	// One object a day from January 1 to March 31, of which ten are below the log start.
	daily := command.Summary{
		Level: 2, EndOffset: 90, Segments: 90, ObjectBytes: 900, DataBytes: 1800,
		MinTimestamp: day(1), MaxTimestamp: day(91) - 1, FirstAppendedAt: day(1), LastAppendedAt: day(91) - 1,
	}
	tier := &image.TierState{Start: 10, End: 90, Segments: 80, Bytes: 800}
	sums := newTally(limits{now: day(91), retentions: []int64{7 * dayMs}})
	sums.addTopLevel(tier, []command.Summary{daily})
	want := map[string]view.HistoryMonth{
		"2026-01": {Objects: 21, Bytes: 210, PlainBytes: 420}, "2026-02": {Objects: 28, Bytes: 280, PlainBytes: 560},
		"2026-03": {Objects: 31, Bytes: 310, PlainBytes: 620},
	}
	if diff := cmp.Diff(want, byName(sums)); diff != "" || !sums.estimated || sums.savings[0].Objects != 73 {
		t.Errorf("estimated: %t, savings %+v, months: %s", sums.estimated, sums.savings, diff)
	}
	for _, times := range [][4]int64{{-1, -1, -1, -1}, {0, 1 << 62, -1, -1}, {day(5), day(9), day(1), day(2)}, {-1, day(60), day(1), day(60)}} {
		daily.MinTimestamp, daily.MaxTimestamp, daily.FirstAppendedAt, daily.LastAppendedAt = times[0], times[1], times[2], times[3]
		sums, total := newTally(sums.limits), view.HistoryMonth{}
		sums.addTopLevel(tier, []command.Summary{daily})
		for _, sum := range sums.months {
			total.Objects, total.Bytes = total.Objects+sum.Objects, total.Bytes+sum.Bytes
		}
		if total.Objects != 80 || total.Bytes != 800 {
			t.Errorf("with the times %v, the months add up to %+v", times, total)
		}
	}
}

func TestAShorterRetentionDoesNotSaveHiddenObjects(t *testing.T) {
	var items []command.Item
	for offset := range int64(10) {
		at := day(int(offset) + 1)
		items = append(items, command.SegmentEntry{
			BaseOffset: offset, EndOffset: offset + 1, ObjectBytes: 10, MinTimestamp: at, MaxTimestamp: at,
			FirstAppendedAt: at, LastAppendedAt: at,
		})
	}
	sealed := command.Reference{
		Level: 1, EndOffset: 10, Segments: 10, ObjectBytes: 100,
		MinTimestamp: day(1), MaxTimestamp: day(10), FirstAppendedAt: day(1), LastAppendedAt: day(10),
	}
	tier := &image.TierState{End: 10, Segments: 10, Bytes: 100, Undo: image.Undo{}.WithHidden(image.HiddenRange{End: 4})}
	l := limits{now: day(30), retentions: []int64{7 * dayMs}}
	exact, estimate := newTally(l), newTally(l)
	tree := &leaves{items: map[int64][]command.Item{0: items}}
	opened, err := l.from(4).expand(t.Context(), tree, 0, []command.Item{sealed}, new(atomic.Int64))
	if err != nil {
		t.Fatal(err)
	}
	exact.addExpanded(expanded{items: opened, visibleStart: 4})
	estimate.addTopLevel(tier, []command.Summary{sealed.Summary()})
	for _, sums := range []*tally{exact, estimate} {
		want := view.Saving{RetentionMs: 7 * dayMs, Objects: 6, Bytes: 60}
		if stored := byName(sums)["2026-01"].Bytes; sums.savings[0] != want || stored != 100 {
			t.Errorf("estimated: %t, saving %+v of %d bytes, want %+v of 100", sums.estimated, sums.savings[0], stored, want)
		}
	}
}

func TestExpandingStopsAtItsLimit(t *testing.T) {
	tree := &leaves{}
	var top []command.Item
	for i := range int64(20) { // their timestamps are unknown
		top = append(top, command.Reference{
			Level: 1, BaseOffset: i, EndOffset: i + 1, MinTimestamp: -1, SealedBytes: maxItems / 10 * command.SegmentEntrySize,
		})
	}
	if _, err := (limits{}).expand(t.Context(), tree, 0, top, new(atomic.Int64)); !errors.Is(err, errTooManyItems) || len(tree.opened) > 10 {
		t.Errorf("%d parts were opened: %v", len(tree.opened), err)
	}
}
