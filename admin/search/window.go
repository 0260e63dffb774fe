package search

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/internal/skip"
)

// Narrow looks up the offset ranges that contain no records in the time window, and makes the search skip them. It also
// trims them from the ends of spans, in place. Match must still check each record's timestamp.
func (s *Search) Narrow(ctx context.Context, log *Leaders, window records.Window, spans []Span) error {
	if window.IsZero() || s.Markers { // a skipped range could contain transaction markers within the time window
		return nil
	}
	lookUp := func(ctx context.Context, span Span) (records.Skips, error) {
		return window.Skips(ctx, timeIndex{log, s.Heavy, span.Partition})
	}
	s.skips = make(map[int32]skip.List, len(spans))
	for skips, err := range limit.Ordered(ctx, limit.Window[Span]{Items: leadersAtOnce}, limit.Each(spans), lookUp) {
		partition := spans[len(s.skips)].Partition
		if err != nil {
			return fmt.Errorf("look up the time window in partition %d: %w", partition, err)
		}
		if s.skips[partition] = skips.List; skips.Note != "" {
			s.note("Partition %d: %s.", partition, skips.Note)
		}
	}
	for i := range spans {
		s.trim(&spans[i])
	}
	return ctx.Err()
}

// trim removes the offsets that Narrow has excluded from both ends of a span, and returns how many it removed.
func (s *Search) trim(span *Span) int64 {
	before := span.End - span.Start
	span.Start, span.End = s.skips[span.Partition].Trim(span.Start, span.End)
	return before - (span.End - span.Start)
}

// timeIndex implements records.TimeIndex for one partition, with requests to its leader.
type timeIndex struct {
	log       *Leaders
	heavy     *heavy.Budget
	partition int32
}

// ListOffset implements records.TimeIndex.
func (x timeIndex) ListOffset(ctx context.Context, timestamp int64, query *skip.Query) (int64, skip.List, error) {
	listed := x.log.offsets(ctx, []int32{x.partition}, timestamp, query)[0]
	return listed.Offset, listed.skips, listed.Err
}

// Timestamps implements records.TimeIndex.
func (x timeIndex) Timestamps(ctx context.Context, from, to int64, visit func(int64) error) error {
	all := Search{Log: x.log, Heavy: x.heavy}
	_, err := all.Each(ctx, []Span{{x.partition, from, to}}, func(hit Hit) error {
		return visit(hit.Timestamp.UnixMilli())
	})
	return err
}
