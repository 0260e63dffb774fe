package sharestate

import (
	"fmt"
	"math"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
)

// Undecided is the start offset until a leader has applied share.auto.offset.reset.
const Undecided int64 = -1

// MaxRanges limits the number of ranges in a State, so that it fits in one batch of __consumer_offsets. In practice,
// the limit on record locks keeps the number far lower.
const MaxRanges = 1 << 16

// Delivery is the stored delivery state of a record in a share group. Its numeric values are Kafka's.
type Delivery int8

// The delivery states. A record's state only advances, in the order Available, Dying, Done.
const (
	Available Delivery = 0
	Dying     Delivery = 3 // rejected or at the delivery limit; its dead letter is not committed yet
	Done      Delivery = 2
)

// Range is the offsets [Start, End), which all have the same delivery state and count.
type Range struct {
	Start, End int64
	Delivery   Delivery
	Count      int16 // the delivery count; 0 once the records are done
}

// State is the progress of a share group in a partition. Its exported methods return a new State instead of modifying
// its slices.
type State struct {
	// Epoch is Kafka's state epoch, which changes whenever the state is reset or deleted. It is only compared for
	// equality.
	Epoch int32
	// LeaderEpoch is the leader epoch of the log to which the offsets refer. In a linked topic, it may instead be Copied
	// or Claimed.
	LeaderEpoch kafka.LeaderEpoch
	// Lineage lists the most recent leader epochs of the partition's log, for detecting divergence. It is empty until a
	// leader calls Open.
	Lineage []EpochStart
	// Start is the first offset that is not done, or Undecided.
	Start int64
	// Ranges lists the delivered offsets at or above Start, in ascending order. Any other offset at or above Start has not
	// been delivered.
	Ranges []Range
}

// Partition is a state with the partition that it belongs to.
type Partition struct {
	kafka.TopicIDPartition
	State
}

// CheckWriter returns a fencing error unless the state has been opened, epoch is its current state epoch, and
// leaderEpoch is that of the leader that last called Open.
func (s State) CheckWriter(epoch int32, leaderEpoch kafka.LeaderEpoch) error {
	switch {
	case epoch != s.Epoch || len(s.Lineage) == 0:
		return kafka.FencedStateEpoch
	case leaderEpoch != s.LeaderEpoch && !breakage.ShareNoFence:
		return kafka.FencedLeaderEpoch
	}
	return nil
}

// Merge adds a leader's changes. The start offset, delivery states and delivery counts only advance, so writes may be
// repeated or reordered. A start of Undecided leaves the start offset unchanged.
func (s State) Merge(start int64, changes []Range) (State, error) {
	if err := checkRanges(changes); err != nil {
		return s, fmt.Errorf("%w: %w", err, kafka.InvalidRequest)
	}
	next := s
	next.Start, next.Ranges = max(s.Start, start), nil
	if start < Undecided || next.Start == Undecided && len(changes) > 0 {
		return s, fmt.Errorf("invalid start offset %d: %w", start, kafka.InvalidRequest)
	}
	for offset, stored := next.Start, s.Ranges; offset < math.MaxInt64; {
		a, b := rangeAt(&stored, offset), rangeAt(&changes, offset)
		merged := Range{offset, min(a.End, b.End), max(a.Delivery, b.Delivery), max(a.Count, b.Count)}
		if a.Delivery == Done || b.Delivery == Done {
			merged.Delivery, merged.Count = Done, 0
		}
		next.extend(merged)
		offset = merged.End
	}
	if len(next.Ranges) > MaxRanges {
		return s, fmt.Errorf("the state would have more than %d ranges: %w", MaxRanges, kafka.InvalidRequest)
	}
	return next, nil
}

// rangeAt removes from *ranges those that end at or before offset, and returns the range that contains offset. If
// offset is in a gap, it returns an undelivered Range that ends where the gap does.
func rangeAt(ranges *[]Range, offset int64) Range {
	for ; len(*ranges) > 0; *ranges = (*ranges)[1:] {
		if first := (*ranges)[0]; first.Start > offset {
			return Range{End: first.Start}
		} else if first.End > offset {
			return first
		}
	}
	return Range{End: math.MaxInt64}
}

// extend appends a range to a state under construction. It omits undelivered ranges, advances Start over done ones, and
// joins equal neighbours.
func (s *State) extend(r Range) {
	last := len(s.Ranges) - 1
	switch {
	case r.Delivery == Available && r.Count == 0:
	case r.Delivery == Done && r.Start == s.Start:
		s.Start = r.End
	case last >= 0 && s.Ranges[last] == Range{s.Ranges[last].Start, r.Start, r.Delivery, r.Count}:
		s.Ranges[last].End = r.End
	default:
		s.Ranges = append(s.Ranges, r)
	}
}

func checkRanges(ranges []Range) error {
	end := int64(0)
	for _, r := range ranges {
		switch {
		case r.Start < end || r.End <= r.Start:
			return fmt.Errorf("the range [%d, %d) is empty or out of order", r.Start, r.End)
		case r.Count < 0 || r.Delivery != Available && r.Delivery != Dying && r.Delivery != Done:
			return fmt.Errorf("invalid delivery state %d or count %d at offset %d", r.Delivery, r.Count, r.Start)
		}
		end = r.End
	}
	return nil
}

// End returns the exclusive end offset of the last range, or Start if there are no ranges.
func (s State) End() int64 {
	if n := len(s.Ranges); n > 0 {
		return s.Ranges[n-1].End
	}
	return s.Start
}

// Cut returns s without the state of the offsets at or above end, for example because the log was truncated there and
// different records will reuse those offsets.
func (s State) Cut(end int64) State {
	if s.End() <= end {
		return s
	}
	ranges := s.Ranges
	s.Start, s.Ranges = min(s.Start, end), nil
	for _, r := range ranges {
		if r.Start < end {
			r.End = min(r.End, end)
			s.Ranges = append(s.Ranges, r)
		}
	}
	return s
}

// Lag returns the number of offsets in [logStart, highWatermark) that the group has not finished, or -1 if Start is
// Undecided.
func (s State) Lag(logStart, highWatermark int64) int64 {
	if s.Start == Undecided {
		return -1
	}
	from := max(s.Start, logStart)
	lag := max(highWatermark-from, 0)
	for _, r := range s.Ranges {
		if r.Delivery == Done {
			lag -= max(min(r.End, highWatermark)-max(r.Start, from), 0)
		}
	}
	return lag
}
