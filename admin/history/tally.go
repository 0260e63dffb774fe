package history

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/retention"
	"github.com/firnlog/firn/tiering/manifest"
)

const (
	// maxItems limits the manifest items loaded to serve one request. Loading that many takes about 1,500 object store
	// requests and 35 MB, and is enough for 80 partition-years of hourly segments.
	maxItems = 100_000
	// parallelReads limits concurrent manifest reads. It matches the object store's limit on concurrent requests.
	parallelReads = 64
)

var errTooManyItems = errors.New("the manifests have too many items")

// month is a calendar month in UTC, as the number of months since January of the year 0.
type month int

// lastMonthMs is a time in December 9999. Record timestamps are capped at it, because producers may send any value.
const lastMonthMs = 253_402_000_000_000

func monthOf(ms int64) month {
	year, number, _ := time.UnixMilli(min(max(ms, 0), lastMonthMs)).UTC().Date()
	return month(12*year + int(number) - 1)
}

func (m month) String() string { return fmt.Sprintf("%d-%02d", m/12, m%12+1) }

func (m month) startMs() int64 {
	return time.Date(int(m/12), time.Month(m%12+1), 1, 0, 0, 0, 0, time.UTC).UnixMilli()
}

// limits holds the retention times, in milliseconds, for which savings are computed, and the current time.
type limits struct {
	now        int64
	retentions []int64
	// visibleStart is the current partition's log start offset for clients. The objects below it stay only for an undo or
	// a table, so they are billed, but a shorter retention does not save them.
	visibleStart int64
}

// from returns the limits for a partition.
func (l limits) from(visibleStart int64) limits {
	l.visibleStart = visibleStart
	return l
}

// alike reports whether the objects of a manifest item can be counted together: they are in the same month, and each
// retention time expires either all or none of them.
func (l limits) alike(s *command.Summary) bool {
	if s.MinTimestamp < 0 || s.FirstAppendedAt < 0 || monthOf(s.MinTimestamp) != monthOf(s.MaxTimestamp) {
		return false
	}
	oldest := retention.Segment{MaxTimestamp: s.MinTimestamp, LastAppendedAt: s.FirstAppendedAt}
	return !slices.ContainsFunc(l.retentions, func(ms int64) bool {
		return oldest.Expired(ms, l.now) != youngest(s).Expired(ms, l.now)
	})
}

func youngest(s *command.Summary) retention.Segment {
	return retention.Segment{MaxTimestamp: s.MaxTimestamp, LastAppendedAt: s.LastAppendedAt}
}

// mustOpen reports whether a manifest item must be loaded from the bucket, because its summary is not enough for an
// exact count. start is the log start offset.
func (l limits) mustOpen(start int64, s *command.Summary) bool {
	partlyHidden := s.BaseOffset < l.visibleStart && l.visibleStart < s.EndOffset
	return s.Level > 0 && s.EndOffset > start && (s.BaseOffset < start || partlyHidden || !l.alike(s))
}

// itemsToOpen estimates how many manifest items expand would load, so that the caller can avoid reading the bucket if
// they would exceed maxItems.
func (l limits) itemsToOpen(start int64, items []command.Summary) (count int64) {
	leaf := int64(manifest.DefaultShape().Leaf)
	for i := range items {
		switch s := &items[i]; {
		case !l.mustOpen(start, s):
		case s.Level == command.LevelLeaf:
			count += s.Segments
		default:
			// An inner node of the manifest tree: count its list of leaves, plus the segments of one leaf per month boundary.
			// Use append times, because record timestamps may have outliers.
			count += 1 + s.Segments/leaf
			if s.FirstAppendedAt >= 0 && s.LastAppendedAt >= s.FirstAppendedAt {
				count += min(s.Segments, leaf*int64(monthOf(s.LastAppendedAt)-monthOf(s.FirstAppendedAt)))
			}
		}
	}
	return count
}

// opener loads the parts of a manifest that are stored in the bucket. manifest.Tree implements it.
type opener interface {
	Open(ctx context.Context, reference command.Reference) ([]command.Item, error)
}

// expand returns the manifest items from the log start offset on, and recursively replaces each item for which mustOpen
// is true with its children. It adds the number of items to the counter loaded, and returns errTooManyItems if opening
// an item would exceed maxItems.
func (l limits) expand(ctx context.Context, tree opener, start int64, items []command.Item, loaded *atomic.Int64) (
	[]command.Item, error,
) {
	loaded.Add(int64(len(items)))
	open := func(ctx context.Context, reference command.Reference) ([]command.Item, error) {
		if loaded.Add(int64(reference.SealedBytes)/command.SegmentEntrySize) > maxItems {
			return nil, errTooManyItems
		}
		return tree.Open(ctx, reference)
	}
	for {
		var references []command.Reference
		for _, item := range items {
			if s := item.Summary(); l.mustOpen(start, &s) {
				references = append(references, item.(command.Reference))
			}
		}
		if len(references) == 0 {
			break
		}
		var parts [][]command.Item
		window := limit.Window[command.Reference]{Items: parallelReads}
		for inner, err := range limit.Ordered(ctx, window, limit.Each(references), open) {
			if err != nil {
				return nil, err
			}
			at := slices.Index(items, command.Item(references[len(parts)/2]))
			parts, items = append(parts, items[:at], inner), items[at+1:]
		}
		items = slices.Concat(append(parts, items)...)
	}
	for len(items) > 0 && items[0].Summary().EndOffset <= start {
		items = items[1:]
	}
	return items, nil
}

// tally totals a topic's remote segments by month, and computes how much each candidate retention time would delete.
type tally struct {
	limits
	months    map[month]view.HistoryMonth
	savings   []view.Saving
	estimated bool
	// stopped[i] is true once retentions[i] keeps an object of the current partition, and therefore all later objects.
	stopped []bool
}

func newTally(l limits) *tally {
	t := &tally{
		limits: l, months: map[month]view.HistoryMonth{}, savings: make([]view.Saving, len(l.retentions)),
		stopped: make([]bool, len(l.retentions)),
	}
	for i, ms := range l.retentions {
		t.savings[i].RetentionMs = ms
	}
	return t
}

// addExpanded counts the manifest items of one partition.
func (t *tally) addExpanded(partition expanded) {
	clear(t.stopped)
	t.visibleStart = partition.visibleStart
	var previous month
	for i, item := range partition.items {
		s := item.Summary()
		number := storedMonth(&s)
		if date, found := partition.dates[s.BaseOffset]; found {
			t.estimated = t.estimated || !date.exact
			if date.newest >= 0 {
				number = monthOf(date.newest)
			} else if i > 0 { // it has only markers, which belong to the records before them
				number = previous
			}
		}
		t.countIn(number, &s)
		previous = number
	}
}

// addTopLevel counts one partition from the manifest summaries in the metadata, without reading the bucket. It
// estimates where a summary is not enough.
func (t *tally) addTopLevel(tier *image.TierState, items []command.Summary) {
	clear(t.stopped)
	t.visibleStart = tier.VisibleStart()
	items, _ = manifest.Overview{Ranges: items}.After(tier.Start)
	for i := range items {
		s := items[i]
		if !t.mustOpen(tier.Start, &s) {
			t.count(&s)
			continue
		}
		expired := int64(0)
		// Part of the first item has expired: derive the size of the rest from the tier state's totals.
		if s.BaseOffset < tier.Start {
			segments, bytes := tier.Segments, tier.Bytes
			for _, later := range items[i+1:] {
				segments, bytes = segments-later.Segments, bytes-later.ObjectBytes
			}
			s.DataBytes = share(s.DataBytes, bytes, max(s.ObjectBytes, 1))
			expired, s.Segments, s.ObjectBytes = s.Segments-segments, segments, bytes
		}
		t.spread(s, expired)
	}
}

// spread estimates the counts for a manifest summary by assuming that its objects have equal sizes and are evenly
// spaced in time. expired is the number of objects at the start of the summary's time range that are below the log
// start offset and not included in s.Segments.
func (t *tally) spread(s command.Summary, expired int64) {
	t.estimated = true
	first, last := s.MinTimestamp, s.MaxTimestamp
	if first < 0 {
		first = s.FirstAppendedAt
	}
	if last < 0 || s.LastAppendedAt >= 0 && s.LastAppendedAt < last {
		last = s.LastAppendedAt
	}
	if last = min(last, t.now); first < 0 || first >= last {
		t.count(&s)
		return
	}
	all := expired + s.Segments
	hidden := share(all, max(t.visibleStart-s.BaseOffset, 0), s.EndOffset-s.BaseOffset) - expired
	for done := int64(0); done < s.Segments; {
		at, upTo := first+share(last-first, expired+done+1, all), s.Segments
		if end := t.nextBoundary(at); end <= last {
			upTo = max(share(all, end-1-first, last-first)-expired, done+1)
		}
		endOffset := s.EndOffset
		if done < hidden {
			upTo, endOffset = min(upTo, hidden), t.visibleStart
		}
		part := func(bytes int64) int64 { return share(bytes, upTo, s.Segments) - share(bytes, done, s.Segments) }
		t.count(&command.Summary{
			Segments: upTo - done, ObjectBytes: part(s.ObjectBytes), DataBytes: part(s.DataBytes),
			MaxTimestamp: at, LastAppendedAt: at, EndOffset: endOffset,
		})
		done = upTo
	}
}

// share returns value × part / whole, without an overflow.
func share(value, part, whole int64) int64 {
	if part == whole {
		return value
	}
	return int64(float64(value) * float64(part) / float64(whole))
}

// nextBoundary returns the first start of a month or retention cutoff after at.
func (l limits) nextBoundary(at int64) int64 {
	next := (monthOf(at) + 1).startMs()
	for _, ms := range l.retentions {
		if kept := l.now - ms; kept > at {
			next = min(next, kept)
		}
	}
	return next
}

func storedMonth(s *command.Summary) month {
	if s.MaxTimestamp < 0 {
		return monthOf(s.LastAppendedAt)
	}
	return monthOf(s.MaxTimestamp)
}

func (t *tally) count(s *command.Summary) { t.countIn(storedMonth(s), s) }

// countIn counts an item in a month. The savings follow the stored timestamps, as retention does.
func (t *tally) countIn(number month, s *command.Summary) {
	sum := t.months[number]
	sum.Objects, sum.Bytes, sum.PlainBytes = sum.Objects+s.Segments, sum.Bytes+s.ObjectBytes, sum.PlainBytes+s.DataBytes
	t.months[number] = sum
	if s.EndOffset <= t.visibleStart {
		return
	}
	for i := range t.savings {
		saving := &t.savings[i]
		if t.stopped[i] = t.stopped[i] || !youngest(s).Expired(saving.RetentionMs, t.now); !t.stopped[i] {
			saving.Objects, saving.Bytes = saving.Objects+s.Segments, saving.Bytes+s.ObjectBytes
		}
	}
}
