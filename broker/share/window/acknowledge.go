package window

import (
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// The types of acknowledgements, by their values on the wire.
const (
	Gap int8 = iota // the client found no record at the offset
	Accept
	Release
	Reject
	Renew
)

// Acknowledgement acknowledges a range of offsets. Types has one element for the whole range, or one for each offset.
type Acknowledgement struct {
	FirstOffset, LastOffset int64
	Types                   []int8
}

// Validate checks that a partition's acknowledgements are ascending, do not overlap, and have valid types. highest is
// the highest type that the request may use.
func Validate(acks []Acknowledgement, highest int8) error {
	last := int64(-1)
	for _, ack := range acks {
		if ack.FirstOffset <= last || ack.LastOffset < ack.FirstOffset {
			return fmt.Errorf("acknowledged offsets must ascend without overlapping, but %d to %d do not: %w",
				ack.FirstOffset, ack.LastOffset, kafka.InvalidRequest)
		}
		if n := int64(len(ack.Types)); n != 1 && n-1 != ack.LastOffset-ack.FirstOffset {
			return fmt.Errorf("offsets %d to %d have %d acknowledgement types; send one, or one for each offset: %w",
				ack.FirstOffset, ack.LastOffset, n, kafka.InvalidRequest)
		}
		for _, kind := range ack.Types {
			if kind < Gap || kind > highest {
				return fmt.Errorf("acknowledgement type %d is not valid in this request: %w", kind, kafka.InvalidRequest)
			}
		}
		last = ack.LastOffset
	}
	return nil
}

// Acknowledge applies validated acknowledgements: all of them, or none. It ignores offsets below the start offset.
func (w *Window) Acknowledge(owner Owner, acks []Acknowledgement, now time.Duration, rules *settings.Delivery) error {
	var runs []Range // here, Count holds the acknowledgement type
	for _, ack := range acks {
		if err := w.checkHeld(owner, ack); err != nil {
			return err
		}
		if len(ack.Types) == 1 {
			runs = extend(runs, Range{ack.FirstOffset, ack.LastOffset + 1, int16(ack.Types[0])})
			continue
		}
		for offset := max(ack.FirstOffset, w.start); offset <= ack.LastOffset; offset++ {
			runs = extend(runs, Range{offset, offset + 1, int16(ack.Types[offset-ack.FirstOffset])})
		}
	}
	for _, run := range runs {
		if rules.ForbidRenew && int8(run.Count) == Renew && run.End > w.start {
			return fmt.Errorf("the group has share.renew.acknowledge.enable=false: %w", kafka.InvalidRecordState)
		}
	}
	w.edit(runs, func(i int, s *span) {
		switch size := s.end - s.start; int8(runs[i].Count) {
		case Gap:
			s.cell = cell{phase: done}
		case Accept:
			s.cell = cell{phase: done}
			w.counts.Accepted += size
		case Release:
			w.release(s, rules)
			w.counts.Released += size
		case Reject:
			w.giveUp(s, true, rules)
			w.counts.Rejected += size
		case Renew:
			s.deadline = now + rules.LockDuration
		}
	})
	return nil
}

func (w *Window) checkHeld(owner Owner, ack Acknowledgement) error {
	if ack.LastOffset >= w.end {
		return fmt.Errorf("offset %d has not been delivered: %w", ack.LastOffset, kafka.InvalidRequest)
	}
	for _, s := range w.from(ack.FirstOffset) {
		if s.start > ack.LastOffset {
			break
		}
		if s.phase != acquired || s.owner != owner {
			return fmt.Errorf("this member does not hold offset %d: its lock has expired, or it was acknowledged: %w",
				max(s.start, ack.FirstOffset), kafka.InvalidRecordState)
		}
	}
	return nil
}

// Expire releases the records whose acquisition locks have expired by now, and reports whether there were any.
func (w *Window) Expire(now time.Duration, rules *settings.Delivery) bool {
	if at, ok := w.Deadline(); !ok || at > now {
		return false
	}
	w.counts.TimedOut += w.releaseIf(func(s *span) bool { return s.deadline <= now }, rules)
	return true
}

// ReleaseAll releases the records of an owner, and reports whether there were any.
func (w *Window) ReleaseAll(owner Owner, rules *settings.Delivery) bool {
	released := w.releaseIf(func(s *span) bool { return s.owner == owner }, rules)
	w.counts.Released += released
	return released > 0
}

func (w *Window) releaseIf(match func(*span) bool, rules *settings.Delivery) (records int64) {
	w.edit([]Range{{Start: w.start, End: w.end}}, func(_ int, s *span) {
		if s.phase == acquired && match(s) {
			records += s.end - s.start
			w.release(s, rules)
		}
	})
	return records
}

func (w *Window) release(s *span, rules *settings.Delivery) {
	s.cell = (cell{count: s.count})
	if s.count >= rules.CountLimit {
		w.giveUp(s, false, rules)
	}
}

func (w *Window) giveUp(s *span, rejected bool, rules *settings.Delivery) {
	w.counts.Dead += s.end - s.start
	s.cell = (cell{phase: dying, count: s.count, rejected: rejected})
	if rules.DeadLetterTopic == "" {
		s.cell = cell{phase: done}
	}
}
