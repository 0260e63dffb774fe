package search

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
)

// An estimate samples at most estimatedSpans partitions, and reads one batch for each of at most localStretches
// stretches of their local logs. Its cost therefore does not grow with the topic.
const estimatedSpans, localStretches = 8, 32

// Stretch is the offsets [Start, End) of a partition, with timestamps in [Oldest, Newest]. Oldest is negative if they
// are unknown.
type Stretch struct {
	Start, End     int64
	Oldest, Newest int64
}

// RemoteStretches describes the beginning of a span that is in remote segments, in order, without reading records.
type RemoteStretches func(ctx context.Context, span Span) ([]Stretch, error)

// Unskipped returns the parts of spans that a search has to read after Narrow. A partition may have several.
func (s *Search) Unskipped(spans []Span) (parts []Span) {
	for _, span := range spans {
		for start, end := range s.skips[span.Partition].Rest(span.Start, span.End) {
			parts = append(parts, Span{span.Partition, start, end})
		}
	}
	return parts
}

// Estimate returns a histogram of the offsets in spans whose timestamps are in window. It assumes that the records of a
// stretch are evenly spread over its time, and that partitions are alike.
func (s *Search) Estimate(ctx context.Context, spans []Span, window records.Window, remote RemoteStretches) (
	*Histogram, error,
) {
	histogram := &Histogram{}
	for _, sample := range sampleSpans(spans) {
		stretches, err := remote(ctx, sample.Span)
		if err != nil {
			return nil, err
		}
		local := sample.Span
		if len(stretches) > 0 {
			local.Start = max(local.Start, stretches[len(stretches)-1].End)
		}
		sampled, err := s.sampleStretches(ctx, local)
		if err != nil {
			return nil, err
		}
		for _, stretch := range append(stretches, sampled...) {
			histogram.addStretch(stretch, sample.weight, window)
		}
	}
	return histogram, nil
}

// addStretch counts the part of a stretch that is in window, weight times.
func (h *Histogram) addStretch(s Stretch, weight float64, window records.Window) {
	count, oldest, newest := weight*float64(s.End-s.Start), s.Oldest, s.Newest
	if !window.Since.IsZero() {
		oldest = max(oldest, window.Since.UnixMilli())
	}
	if !window.Until.IsZero() {
		newest = min(newest, window.Until.UnixMilli()-1)
	}
	switch {
	case s.Oldest < 0 && window.IsZero():
		h.Untimed += count
	case s.Oldest >= 0 && oldest <= newest:
		h.spread(oldest, newest, count*(float64(newest-oldest)+1)/(float64(s.Newest-s.Oldest)+1))
	}
}

// weighted is a span whose offsets each stand for weight offsets of the topic.
type weighted struct {
	Span
	weight float64
}

// sampleSpans selects at most estimatedSpans spans, each with a probability in proportion to its size.
func sampleSpans(spans []Span) (samples []weighted) {
	share := float64(Offsets(spans)) / estimatedSpans
	passed, taken := 0.0, 0
	for _, span := range spans {
		size := float64(span.End - span.Start)
		passed += size
		hits := 0
		for ; taken < estimatedSpans && (float64(taken)+0.5)*share < passed; taken++ {
			hits++
		}
		switch {
		case len(spans) <= estimatedSpans && size > 0:
			samples = append(samples, weighted{span, 1})
		case hits > 0:
			samples = append(samples, weighted{span, float64(hits) * share / size})
		}
	}
	return samples
}

// sampleStretches divides a span into stretches, and takes their times from the records at their boundaries.
func (s *Search) sampleStretches(ctx context.Context, span Span) (stretches []Stretch, err error) {
	size := span.End - span.Start
	if size <= 0 {
		return nil, nil
	}
	before, err := s.timestampFrom(ctx, span)
	if err != nil {
		return nil, err
	}
	for step := (size-1)/localStretches + 1; span.Start < span.End; {
		end := span.Start + min(step, span.End-span.Start)
		after, err := s.timestampFrom(ctx, Span{span.Partition, end - 1, span.End})
		if err != nil {
			return nil, err
		}
		if after < 0 {
			after = before
		} else if before < 0 {
			before = after
		}
		stretches = append(stretches, Stretch{span.Start, end, min(before, after), max(before, after)})
		span.Start, before = end, after
	}
	return stretches, nil
}

// timestampFrom returns the timestamp of the first record of a span, or -1 if it has none. It skips transaction
// markers, which may have the time of an import instead of that of its records.
func (s *Search) timestampFrom(ctx context.Context, span Span) (int64, error) {
	one := Search{Log: s.Log, Heavy: s.Heavy, Pause: s.Pause}
	defer func() { s.progress.Bytes += one.progress.Bytes; s.unpaid += one.unpaid }()
	timestamp, found := int64(-1), false
	for !found && span.Start < span.End {
		chunk, err := one.read(ctx, &span, 1)
		if err != nil {
			return -1, err
		}
		span.Start, err = one.walk(&chunk, span, func(record *kgo.Record, shown bool) bool {
			if found = shown; found {
				timestamp = record.Timestamp.UnixMilli()
			}
			return !found
		})
		if err = errors.Join(err, one.pause(ctx)); err != nil {
			return -1, err
		}
	}
	return timestamp, nil
}
