package manifest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
)

// The timestamps in a manifest count transaction markers, which can be years newer than the records around them. This
// file finds the timestamps of the records.

// scannedKey is the cache key for the result of Scanned: the segment's upload id.
type scannedKey kafka.UUID

// Scanned returns what searches by timestamp have learned about a segment. It shares the cache with the manifests.
func (t *Tree) Scanned(entry command.SegmentEntry) *record.Scanned {
	key := scannedKey(entry.UploadID)
	known := t.manifests.lookup(key)
	if known == nil {
		known = &kept{key: key, bytes: treeBytes + record.ScannedBytes(entry.DataBytes), scanned: &record.Scanned{}}
		t.manifests.keep(known)
	}
	return known.scanned
}

// HasBounds reports whether a segment's tail has the largest timestamp of its records.
func HasBounds(entry command.SegmentEntry) bool { return entry.Flags&command.HasTimeBounds != 0 }

// RecordsMax returns the largest timestamp of the records in a segment that has bounds, or −1 if there is none.
func (t *Tree) RecordsMax(ctx context.Context, entry command.SegmentEntry) (int64, error) {
	facts, err := t.tailFacts(ctx, entry)
	if err != nil {
		return 0, err
	}
	watchdog.Progress(ctx)
	return facts.maxTimestamp, nil
}

func tailsWindow() limit.Window[command.SegmentEntry] {
	return limit.Window[command.SegmentEntry]{
		Items: objectstore.MaxRequests, Bytes: boundsTailBytes,
		Size: func(entry command.SegmentEntry) int64 { return int64(entry.TailBytes) },
	}
}

// FindRecordTimestamp is like FindTimestamp, but skips the segments whose bounds show that only markers match. It reads
// their tails in parallel and may read too many, so use it only after FindTimestamp has returned such a segment.
func (t *Tree) FindRecordTimestamp(ctx context.Context, timestamp, from int64) (command.SegmentEntry, bool, error) {
	doubtful := func(entry command.SegmentEntry) bool { return HasBounds(entry) && entry.MinTimestamp < timestamp }
	candidates := func(yield func(command.SegmentEntry, error) bool) {
		for at := from; ; {
			entry, found, err := t.FindTimestamp(ctx, timestamp, at)
			if !found && err == nil || !yield(entry, err) || err != nil || !doubtful(entry) {
				return
			}
			at = entry.EndOffset
		}
	}
	check := func(ctx context.Context, entry command.SegmentEntry) (*command.SegmentEntry, error) {
		if doubtful(entry) {
			if largest, err := t.RecordsMax(ctx, entry); err != nil || largest < timestamp {
				return nil, err
			}
		}
		return &entry, nil
	}
	for entry, err := range limit.Ordered(ctx, tailsWindow(), candidates, check) {
		if err != nil {
			return command.SegmentEntry{}, false, err
		}
		if entry != nil {
			return *entry, true, nil
		}
	}
	return command.SegmentEntry{}, false, nil
}

// Peak is the largest timestamp in an offset range, with the offset of the first record that has it. Both are −1 if
// there is none.
type Peak struct{ Timestamp, Offset int64 }

func (p Peak) beats(other Peak) bool {
	return p.Timestamp > other.Timestamp || p.Timestamp == other.Timestamp && p.Offset < other.Offset
}

// PeakQuery holds the parameters of Tree.MaxTimestamp.
type PeakQuery struct {
	From, To int64 // only segments that overlap [From, To) count
	AtLeast  int64 // items with only smaller timestamps do not count
	// Trusts reports whether the peak that the manifest stores for an item counts.
	Trusts func(command.Summary) bool
	// Of finds the peak of any other segment. For ties, an offset of the segment suffices.
	Of func(context.Context, command.SegmentEntry) (Peak, error)
}

// MaxTimestamp returns the peak of the selected segments. It examines the items in the order of their stored peaks, and
// only while these exceed the result so far.
func (t *Tree) MaxTimestamp(ctx context.Context, query PeakQuery) (Peak, error) {
	best := Peak{Timestamp: -1, Offset: -1}
	err := t.maxTimestamp(ctx, t.items, query, &best)
	return best, err
}

func (t *Tree) maxTimestamp(ctx context.Context, items []command.Item, query PeakQuery, best *Peak) error {
	cannotWin := func(item command.Item) bool {
		s := item.Summary()
		return s.MaxTimestamp < query.AtLeast || !(Peak{s.MaxTimestamp, s.BaseOffset}).beats(*best)
	}
	items = slices.DeleteFunc(slices.Clone(overlapping(items, query.From, query.To)), cannotWin)
	slices.SortStableFunc(items, func(a, b command.Item) int {
		return cmp.Compare(b.Summary().MaxTimestamp, a.Summary().MaxTimestamp)
	})
	loaded := false
	for i, item := range items {
		s := item.Summary()
		peak := Peak{s.MaxTimestamp, s.MaxTimestampOffset}
		switch reference, sealed := item.(command.Reference); {
		case cannotWin(item):
			return nil
		case query.Trusts(s):
		case sealed:
			inner, err := t.Open(ctx, reference)
			if err != nil {
				return fmt.Errorf("look up the maximum timestamp: %w", err)
			}
			if err := t.maxTimestamp(ctx, inner, query, best); err != nil {
				return err
			}
			continue
		default:
			var err error
			if peak, err = query.Of(ctx, item.(command.SegmentEntry)); err != nil {
				return err
			}
		}
		if peak.beats(*best) {
			*best = peak
		}
		if peak.Timestamp < s.MaxTimestamp && !loaded { // the others may end in markers too
			loaded = true
			t.loadBounds(ctx, slices.DeleteFunc(slices.Clone(items[i+1:]), func(item command.Item) bool {
				return cannotWin(item) || query.Trusts(item.Summary())
			}))
		}
	}
	return nil
}

// loadBounds caches the bounds of segments, reading their tails in parallel. It stops at a failure, which the
// caller then meets again.
func (t *Tree) loadBounds(ctx context.Context, items []command.Item) {
	var entries []command.SegmentEntry
	for _, item := range items {
		if entry, isSegment := item.(command.SegmentEntry); isSegment && HasBounds(entry) {
			entries = append(entries, entry)
		}
	}
	for _, err := range limit.Ordered(ctx, tailsWindow(), limit.Each(entries), t.RecordsMax) {
		if err != nil {
			return
		}
	}
}

const (
	// liveMs is how far a timestamp can be from the time of its append and still count as that time.
	liveMs = int64(10 * time.Minute / time.Millisecond)
	// markerBytes is the size of a transaction marker.
	markerBytes = 78
)

// Backdated reports whether an item's largest timestamp may be that of a marker much newer than its records. Either
// some records are older than the appends and that timestamp is nearer to the appends than to them, or it is not older
// than the appends and the item has the size of nothing but markers. A new replica or a recovery makes the appends seem
// later than a marker. Live data and most history without transactions fail this test, and need no request.
func Backdated(s command.Summary) bool {
	appended := s.FirstAppendedAt - liveMs
	if s.MaxTimestamp >= max(appended, 0) {
		return s.MinTimestamp < appended || SizedLikeMarkers(s)
	}
	return s.MinTimestamp >= 0 && s.MaxTimestamp-s.MinTimestamp > appended-s.MaxTimestamp && s.MinTimestamp < appended
}

// SizedLikeMarkers reports whether an item may have nothing but transaction markers.
func SizedLikeMarkers(s command.Summary) bool {
	return s.DataBytes == markerBytes*(s.EndOffset-s.BaseOffset)
}

// SegmentNewest returns the timestamp to show for a segment's newest record, or −1 if it has none. After an error, it
// returns the stored maximum, which is an upper bound. If ctx ends during a scan, the next call continues it.
func (t *Tree) SegmentNewest(ctx context.Context, entry command.SegmentEntry) (newest int64, err error) {
	switch scan := t.manifests.options.ScanNewest; {
	case !Backdated(entry.Summary()):
		return entry.MaxTimestamp, nil
	case HasBounds(entry):
		newest, err = t.RecordsMax(ctx, entry)
	case scan != nil:
		newest, err = scan(ctx, t, entry)
	default:
		return entry.MaxTimestamp, nil
	}
	if err != nil {
		return entry.MaxTimestamp, err
	}
	return newest, nil
}

// Newest returns the largest SegmentNewest of the segments that end after from.
func (t *Tree) Newest(ctx context.Context, from int64) (int64, error) {
	peak, err := t.MaxTimestamp(ctx, PeakQuery{
		From: from, To: t.End, Trusts: func(command.Summary) bool { return false },
		Of: func(ctx context.Context, entry command.SegmentEntry) (Peak, error) {
			newest, err := t.SegmentNewest(ctx, entry)
			return Peak{newest, entry.BaseOffset}, err
		},
	})
	return peak.Timestamp, err
}
