package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
)

// maxBehind is how long a Tail may lag before it skips ahead to the end of each partition.
const maxBehind = 10 * time.Second

// unplaced is the position in a partition whose end could not be listed. A fetch finds it out of range as soon as the
// partition has a leader.
const unplaced = 1 << 62

// Tail follows partitions as they are written.
type Tail struct {
	search  *Search
	most    int
	next    []Span // empty spans at the next offsets to read
	began   time.Time
	current time.Time
	silent  map[int32]bool // partitions whose outage has been noted
	held    map[int32]hold // partitions that have had an open transaction
}

// hold is an open transaction at a partition's last stable offset.
type hold struct {
	stable int64
	since  time.Time
	noted  bool
}

// Ends returns the positions from which a Tail follows new records, also in partitions that have no leader now.
func (s *Search) Ends(ctx context.Context, partitions []int32) (spans []Span, err error) {
	for i, end := range s.Log.Offsets(ctx, partitions, Latest) {
		if errors.Is(end.Err, ErrNoLeader) {
			end.Offset = unplaced
		} else if end.Err != nil {
			return nil, fmt.Errorf("partition %d: %w", partitions[i], end.Err)
		}
		spans = append(spans, Span{partitions[i], end.Offset, end.Offset})
	}
	return spans, nil
}

// Tail returns a Tail that follows each span's partition from the span's start. The argument most limits the matches
// delivered per partition and fetch; the newest are kept.
func (s *Search) Tail(spans []Span, most int) *Tail {
	t := &Tail{search: s, most: most, next: slices.Clone(spans), current: time.Now(), silent: map[int32]bool{}}
	t.began, t.held = t.current, map[int32]hold{}
	for i := range t.next {
		t.next[i].End = t.next[i].Start
	}
	return t
}

// Grow makes a Tail of all partitions also follow those that have been added, from their start.
func (t *Tail) Grow(partitions int) {
	first := int32(0)
	if len(t.next) > 0 {
		first = t.next[len(t.next)-1].Partition + 1
	}
	for partition := first; int(partition) < partitions; partition++ {
		t.next = append(t.next, Span{Partition: partition})
		t.silent[partition] = true // its leader needs a moment to create it
	}
	if int(first) < partitions {
		t.search.note("The topic now has %d partitions, and this search follows them all.", partitions)
	}
}

// Rest returns the positions at which the tail would resume.
func (t *Tail) Rest() []Span { return slices.Clone(t.next) }

// Poll delivers the matches among the available records, and does not wait for new records. It returns once it has
// caught up, stops making progress, or has run for the given duration.
func (t *Tail) Poll(ctx context.Context, within time.Duration, deliver func(Hit)) error {
	for began := time.Now(); ; {
		if err := t.search.pause(ctx); err != nil {
			return err
		}
		behind, moved, err := t.round(ctx, time.Since(t.current) > maxBehind, deliver)
		if !behind {
			t.current = time.Now()
		}
		if err != nil || !behind || !moved || time.Since(began) >= within {
			return err
		}
	}
}

// round fetches once from all partitions. If jump is true, it then skips to the end of each. behind reports whether any
// partition has more records, and moved whether any position changed.
func (t *Tail) round(ctx context.Context, jump bool, deliver func(Hit)) (behind, moved bool, err error) {
	s := t.search
	var left int64
	for i, chunk := range s.Log.Fetch(ctx, t.next, s.Heavy.Step(mostBytes), 0) {
		s.count(&chunk)
		from := t.next[i]
		next, err := t.take(ctx, &chunk, from, deliver)
		if err != nil {
			return behind, moved, fmt.Errorf("follow partition %d: %w", from.Partition, err)
		}
		t.watchHold(from.Partition, &chunk)
		if jump && next < chunk.End {
			left, next = left+chunk.End-next, chunk.End
		}
		t.next[i].Start, t.next[i].End = next, next
		behind, moved = behind || next < chunk.End, moved || next != from.Start
	}
	if left > 0 {
		s.note("The topic is written faster than this search can read: %d offsets were skipped.", left)
	}
	return behind, moved, nil
}

// watchHold notes a transaction, once, if it has been open for records.HeldPatience.
func (t *Tail) watchHold(partition int32, chunk *Chunk) {
	switch h, known := t.held[partition]; {
	case !chunk.Held:
	case !known || h.stable != chunk.End:
		t.held[partition] = hold{stable: chunk.End, since: time.Now()}
	case !h.noted && time.Since(h.since) >= records.HeldPatience:
		t.held[partition] = hold{stable: chunk.End, noted: true}
		t.search.noteHeld(partition, chunk.End)
	}
}

// regain returns where to resume after an out-of-range offset: the log start or the log end. An unplaced partition
// starts at the time when the Tail began, because producers write what they have buffered as soon as it has a leader.
func (t *Tail) regain(ctx context.Context, from Span) (next int64, err error) {
	if from.Start == unplaced {
		end := t.search.Log.Offsets(ctx, []int32{from.Partition}, Latest)[0]
		first := t.search.Log.Offsets(ctx, []int32{from.Partition}, t.began.UnixMilli())[0]
		if first.Offset < 0 {
			first.Offset = end.Offset
		}
		return first.Offset, cmp.Or(end.Err, first.Err)
	}
	if err := t.search.fit(ctx, &from); err != nil || from.Start < from.End {
		return from.Start, err
	}
	end := t.search.Log.Offsets(ctx, []int32{from.Partition}, Latest)[0]
	return end.Offset, end.Err
}

// take delivers the matches of a chunk, and returns the partition's next offset.
func (t *Tail) take(ctx context.Context, chunk *Chunk, from Span, deliver func(Hit)) (next int64, err error) {
	s := t.search
	from.End = math.MaxInt64
	if err = chunk.Err; errors.Is(err, kafka.OffsetOutOfRange) {
		next, err = t.regain(ctx, from)
	}
	if errors.Is(err, ErrNoLeader) {
		if !t.silent[from.Partition] {
			s.note("Partition %d is not responding: its records will appear when it recovers.", from.Partition)
		}
		t.silent[from.Partition] = true
		return from.Start, nil
	}
	delete(t.silent, from.Partition)
	if chunk.Err != nil {
		return next, err
	}
	var matched []int64
	next, err = s.walk(chunk, from, func(record *kgo.Record, matches bool) bool {
		if matches {
			matched = append(matched, record.Offset)
		}
		return true
	})
	s.progress.Offsets += next - from.Start
	s.progress.Found += int64(len(matched))
	if err != nil || len(matched) == 0 {
		return next, err
	}
	from.Start = matched[max(len(matched)-t.most, 0)]
	match := s.Match
	s.Match = nil // the filter counts what it sees, so it must see each record once
	defer func() { s.Match = match }()
	_, err = s.walk(chunk, from, func(record *kgo.Record, _ bool) bool {
		if _, matches := slices.BinarySearch(matched, record.Offset); matches {
			deliver(Hit{Record: record})
		}
		return true
	})
	return next, err
}
