package records

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/firnlog/firn/internal/query/skip"
)

// The special ListOffsets timestamps that request a partition's end and start offsets.
const (
	latest   = -1
	earliest = -2
)

// TimeIndex looks up offsets and timestamps in one partition.
type TimeIndex interface {
	// ListOffset returns the offset for timestamp, as Kafka's ListOffsets does. If query is not nil, it also returns the
	// offset ranges after that offset that contain no record in the query's time window, or nil if the broker does not
	// report them.
	ListOffset(ctx context.Context, timestamp int64, query *skip.Query) (int64, skip.List, error)
	// Timestamps calls visit with the timestamp of each record in the offsets [from, to), excluding transaction markers.
	// It stops if visit returns an error.
	Timestamps(ctx context.Context, from, to int64, visit func(timestampMs int64) error) error
}

// Skips lists the offset ranges of a partition that a reader of a time window can skip.
type Skips struct {
	skip.List
	Note  string // a warning if records in the window may already have been deleted
	Scope Scope  // set by Narrow
}

// Skips returns offset ranges of a partition that contain no record in the window, apart from transaction markers. The
// ranges lie between the current start and end of the log, so a reader that skips them still detects deleted offsets
// and reads newly appended records.
func (w Window) Skips(ctx context.Context, log TimeIndex) (Skips, error) {
	if w.IsZero() {
		return Skips{}, nil
	}
	end, _, err := log.ListOffset(ctx, latest, nil)
	if err != nil {
		return Skips{}, err
	}
	query := skip.Query{SinceMs: math.MinInt64, UntilMs: math.MaxInt64}
	if !w.Since.IsZero() {
		query.SinceMs = w.Since.UnixMilli()
	}
	if !w.Until.IsZero() {
		query.UntilMs = w.Until.UnixMilli()
	}
	if query.LateOffset, err = w.lateOffset(ctx, log, end); err != nil {
		return Skips{}, fmt.Errorf("apply the maximum lateness: %w", err)
	}
	timestamp := query.SinceMs
	if timestamp < 0 { // times before 1970 are not indexed
		timestamp = earliest
	}
	first, later, err := log.ListOffset(ctx, timestamp, &query)
	if err != nil {
		return Skips{}, err
	}
	if first < 0 {
		first = end
	}
	if later == nil {
		later = later.Add(query.LateOffset, end)
	}
	// List the log start last, because records may have been deleted before the lookups above.
	start, _, err := log.ListOffset(ctx, earliest, nil)
	if err != nil {
		return Skips{}, err
	}
	skips := Skips{List: skip.List{}.Add(start, min(first, end))}
	for _, r := range later {
		skips.List = skips.Add(max(r.From, start), min(r.To, end))
	}
	// Warn if the window's first record is at or near the log start. The margin allows for a few out-of-order records.
	if !w.Since.IsZero() && start > 0 && first < start+latenessSample {
		skips.Note = fmt.Sprintf("the time window may be incomplete: the records before offset %d have been deleted", start)
	}
	return skips, nil
}

// latenessSample is how many records lateOffset checks against the maximum lateness. One fetch usually returns them.
const latenessSample = 100

// lateOffset returns the offset from which no record can be in the window, given the maximum lateness, or math.MaxInt64
// if there is no such offset. It looks up the first offset at or after Until plus MaxLatenessMs. That lookup can be
// misled by a recent transaction marker among backfilled records, or by a producer with a fast clock, so lateOffset
// also checks that none of the next latenessSample records is older than Until.
func (w Window) lateOffset(ctx context.Context, log TimeIndex, end int64) (int64, error) {
	if !w.LatenessLimited {
		return math.MaxInt64, nil
	}
	lateMs := max(w.Until.UnixMilli()+w.MaxLatenessMs, 0)
	offset, _, err := log.ListOffset(ctx, lateMs, nil)
	if err != nil || offset < 0 {
		return math.MaxInt64, err
	}
	seen, confirmed := 0, false
	err = log.Timestamps(ctx, offset, end, func(timestamp int64) error {
		if timestamp != noTimestamp && timestamp < w.Until.UnixMilli() {
			confirmed = false
			return errFound
		}
		if seen, confirmed = seen+1, confirmed || timestamp >= lateMs; seen == latenessSample {
			return errFound
		}
		return nil
	})
	if errors.Is(err, errFound) {
		err = nil
	}
	if !confirmed {
		offset = math.MaxInt64
	}
	return offset, err
}
