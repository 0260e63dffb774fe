package manifest

import (
	"context"
	"math"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
)

// boundsTailBytes limits the total size of the segment tails that one look-up of time bounds reads concurrently.
const boundsTailBytes = 4 << 20

// Skips returns the offset ranges, from a given offset on, that a time window query can skip. It reads no records.
func (t *Tree) Skips(ctx context.Context, from int64, query skip.Query) (skip.List, error) {
	examine := func(ctx context.Context, entry command.SegmentEntry) (skip.Range, error) {
		maxTimestamp := entry.MaxTimestamp
		if mayOverlapByMarkers(entry, query) {
			facts, err := t.tailFacts(ctx, entry)
			if err != nil {
				return skip.Range{}, err
			}
			maxTimestamp = facts.maxTimestamp
		}
		return skip.Range{From: max(from, skippedFrom(entry, maxTimestamp, query)), To: entry.EndOffset}, nil
	}
	skips := skip.List{}
	for skipped, err := range limit.Ordered(ctx, tailsWindow(), t.ScanSegments(ctx, from, t.End), examine) {
		if err != nil {
			return nil, err
		}
		watchdog.Progress(ctx)
		skips = skips.Add(skipped.From, skipped.To)
	}
	return skips.Add(max(from, t.End, query.LateOffset), math.MaxInt64), ctx.Err()
}

// mayOverlapByMarkers reports whether a segment may overlap the query's time window only through the timestamps of its
// transaction markers. The object's tail must be read to find out.
func mayOverlapByMarkers(entry command.SegmentEntry, query skip.Query) bool {
	return entry.Flags&command.HasTimeBounds != 0 && entry.MinTimestamp < query.SinceMs &&
		query.SinceMs <= entry.MaxTimestamp
}

// skippedFrom returns the offset from which a time window query can skip the rest of a segment.
func skippedFrom(entry command.SegmentEntry, maxTimestamp int64, query skip.Query) int64 {
	switch {
	case maxTimestamp < query.SinceMs && !HasLost(entry): // lost records may have had any timestamp
		return entry.BaseOffset
	case entry.Flags&command.HasTimeBounds == 0:
		return max(entry.BaseOffset, query.LateOffset)
	case entry.MinTimestamp < 0 || entry.MinTimestamp >= query.UntilMs:
		return entry.BaseOffset
	}
	return entry.EndOffset
}
