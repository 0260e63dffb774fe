package search

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/internal/tagged"
)

// Narrow looks up the offset ranges that contain no records in the time window, or that the topic's index rules out for
// s.Lookup, and makes the search skip them. It also trims them from the ends of spans, in place. Match must still check
// each record.
func (s *Search) Narrow(ctx context.Context, log *Leaders, window records.Window, spans []Span) error {
	if window.IsZero() && s.Lookup.IsZero() || s.Markers { // a skipped range could contain markers that match
		return nil
	}
	lookUp := func(ctx context.Context, span Span) (records.Skips, error) {
		index := timeIndex{log, s.Heavy, span.Partition}
		skips, err := window.Skips(ctx, index)
		if err != nil {
			return skips, fmt.Errorf("look up the time window in partition %d: %w", span.Partition, err)
		}
		if err = skips.Narrow(ctx, index, s.Lookup, span.Start, span.End); err != nil {
			err = fmt.Errorf("look up the index of partition %d: %w", span.Partition, err)
		}
		return skips, err
	}
	var scope records.Scope
	s.skips = make(map[int32]skip.List, len(spans))
	for skips, err := range limit.Ordered(ctx, limit.Window[Span]{Items: leadersAtOnce}, limit.Each(spans), lookUp) {
		partition := spans[len(s.skips)].Partition
		if err != nil {
			return err
		}
		scope.Add(skips.Scope)
		s.skips[partition] = skips.List
		if skips.Note != "" {
			s.note("Partition %d: %s.", partition, skips.Note)
		}
	}
	if note := scope.Note(); note != "" {
		s.note("The search is %s.", note)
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

// timeIndex implements records.Index for one partition, with requests to its leader.
type timeIndex struct {
	log       *Leaders
	heavy     *heavy.Budget
	partition int32
}

// ListOffset implements records.TimeIndex.
func (x timeIndex) ListOffset(ctx context.Context, timestamp int64, query *skip.Query) (int64, skip.List, error) {
	listed := x.log.offsets(ctx, []int32{x.partition}, timestamp, func(p *kmsg.ListOffsetsRequestTopicPartition) {
		if query != nil {
			tagged.AskSkips(p, *query)
		}
	})[0]
	return listed.Offset, listed.skips, listed.Err
}

// Lookup implements records.Index. Without a leader it rules out nothing, and the scan waits for the election.
func (x timeIndex) Lookup(ctx context.Context, lookup skip.Lookup) (skip.Answer, error) {
	listed := x.log.offsets(ctx, []int32{x.partition}, Earliest, func(p *kmsg.ListOffsetsRequestTopicPartition) {
		tagged.AskLookup(p, lookup)
	})[0]
	if errors.Is(listed.Err, ErrNoLeader) {
		return skip.Answer{}, nil
	}
	return listed.answer, listed.Err
}

// Timestamps implements records.TimeIndex.
func (x timeIndex) Timestamps(ctx context.Context, from, to int64, visit func(int64) error) error {
	all := Search{Log: x.log, Heavy: x.heavy}
	_, err := all.Each(ctx, []Span{{x.partition, from, to}}, func(hit Hit) error {
		return visit(hit.Timestamp.UnixMilli())
	})
	return err
}
