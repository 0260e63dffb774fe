package search

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/metastore/command"
)

// Span is the offsets [Start, End) of a partition.
type Span struct {
	Partition  int32
	Start, End int64
}

// Offsets returns the total number of offsets in spans.
func Offsets(spans []Span) (count int64) {
	for _, span := range spans {
		count += min(span.End-span.Start, math.MaxInt64-count)
	}
	return count
}

// Resolve converts a range to a span in each partition. Unavailable partitions are skipped with a note, unless all are
// unavailable or Whole is set.
func (s *Search) Resolve(ctx context.Context, partitions []int32, wanted records.OffsetRange) ([]Span, error) {
	written := make([]Listed, len(partitions))
	if s.Written != nil { // before the last stable offsets, so that only an open transaction makes these higher
		written = s.Written.Offsets(ctx, partitions, Latest)
	}
	// List the end offsets first, to exclude records that arrive during the other lookups.
	ends := s.Log.Offsets(ctx, partitions, Latest)
	starts := s.Log.Offsets(ctx, partitions, Earliest)
	timed := func(bound records.Bound) []Listed {
		if bound.Kind != records.AtTimestamp {
			return ends
		}
		return s.Log.Offsets(ctx, partitions, bound.Value)
	}
	from, to := timed(wanted.From), timed(wanted.To)
	var spans []Span
	var failure error
	for i, partition := range partitions {
		bounds, err := boundsOf(starts[i], ends[i], from[i], to[i])
		if err != nil {
			failure = fmt.Errorf("partition %d: %w", partition, err)
			s.note("Partition %d was skipped: %v.", partition, err)
			continue
		}
		bounds.HighWatermark = written[i].Offset
		if wanted.HeldBack(bounds) {
			s.noteHeld(partition, bounds.End)
		}
		resolved := wanted.Resolve(bounds)
		if resolved.Note != "" {
			s.note("Partition %d: %s.", partition, resolved.Note)
		}
		spans = append(spans, Span{Partition: partition, Start: resolved.Start, End: resolved.End})
	}
	if len(spans) == 0 || s.Whole && failure != nil {
		return nil, failure
	}
	return spans, nil
}

func (s *Search) noteHeld(partition int32, stable int64) {
	s.note("Partition %d: an open transaction holds back the records from offset %d.", partition, stable)
}

func boundsOf(start, end, from, to Listed) (records.PartitionBounds, error) {
	for _, listed := range [...]Listed{end, start, from, to} {
		if listed.Err != nil {
			return records.PartitionBounds{}, listed.Err
		}
	}
	orEnd := func(timed Listed) int64 {
		if timed.Offset < 0 { // no record at or after the timestamp
			return max(end.Offset, start.Offset)
		}
		return timed.Offset
	}
	return records.PartitionBounds{
		LogStart: start.Offset, End: max(end.Offset, start.Offset), FromTime: orEnd(from), ToTime: orEnd(to),
	}, nil
}

// Cursor encodes spans of a topic as URL-safe text. It is never stored, so it has no version.
func Cursor(topic kafka.TopicID, spans []Span) string {
	data := append([]byte(nil), topic[:]...)
	data = binary.AppendUvarint(data, uint64(len(spans)))
	for _, span := range spans {
		data = binary.AppendVarint(data, int64(span.Partition))
		data = binary.AppendVarint(data, span.Start)
		data = binary.AppendVarint(data, span.End-span.Start)
	}
	return base64.RawURLEncoding.EncodeToString(data)
}

// ParseCursor decodes the result of Cursor, and validates it against the topic id and partition count.
func ParseCursor(text string, topic kafka.TopicID, partitions int) ([]Span, error) {
	damaged := errors.New("it does not match a cursor from a response: restart the search")
	data, err := base64.RawURLEncoding.DecodeString(strings.TrimSpace(text))
	if err != nil || len(data) <= len(topic) {
		return nil, damaged
	}
	if string(data[:len(topic)]) != string(topic[:]) {
		return nil, errors.New("it belongs to another topic, or to a deleted topic with the same name: restart the search")
	}
	count, size := binary.Uvarint(data[len(topic):])
	if size <= 0 || count > uint64(partitions) {
		return nil, damaged
	}
	c := command.NewCursor(data[len(topic)+size:])
	spans := make([]Span, count)
	before := int32(-1)
	for i := range spans {
		span := Span{Partition: c.Int32(), Start: c.Int64()}
		span.End = span.Start + c.Int64()
		if span.Partition <= before || int(span.Partition) >= partitions || span.Start < 0 || span.End < span.Start {
			return nil, damaged
		}
		spans[i], before = span, span.Partition
	}
	if c.Finish() != nil {
		return nil, damaged
	}
	return spans, nil
}
