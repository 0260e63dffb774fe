package compaction

import (
	"math"

	"github.com/firnlog/firn/internal/breakage"
)

// assessment describes how much of a log can be cleaned, and how urgently.
type assessment struct {
	StartOffset int64 // the first dirty offset, or the base offset of its segment if that may not be cleaned
	// Exclusive end of the cleanable range: a segment's base offset, or StartOffset if the range is empty.
	EndOffset      int64
	CleanBytes     int64 // the size of the segments before StartOffset
	CleanableBytes int64 // the size of the dirty segments below EndOffset
	// How long the oldest record of the dirty sealed segments has been waiting beyond max.compaction.lag.ms.
	DelayMs int64
	// SomeLeft and AllLeft concern the tombstones and markers that earlier passes left in the clean part. SomeLeft is true
	// if a pass could now remove at least one, or set its delete horizon. AllLeft is true if they alone justify a pass:
	// all are removable or a horizon can be set, and recent writes do not postpone the pass (see restMs).
	SomeLeft, AllLeft bool
	Awaited           bool // copied from LogState.Awaited
	Blocked           bool // true if LogState.Blocked is set
}

// restMs limits how often tombstones trigger a pass over a log that is still being written. Such a pass waits until the
// oldest cleanable dirty segment is older than both restMs and delete.retention.ms.
const restMs = 24 * 60 * 60 * 1000

// assess finds the part of a log that may be cleaned: it ends before the active segment, before the last stable offset
// and before the first dirty segment with a record that is younger than min.compaction.lag.ms.
func assess(state LogState, now int64) assessment {
	a := assessment{StartOffset: state.Cleaned.Offset, EndOffset: state.Cleaned.Offset, Awaited: state.Awaited}
	a.Blocked = state.Blocked != nil
	if len(state.Segments) == 0 {
		return a
	}
	a.StartOffset = max(state.Cleaned.Offset, state.Segments[0].BaseOffset)
	a.EndOffset = a.StartOffset
	sealed := state.Segments[:len(state.Segments)-1]
	earliest := int64(math.MaxInt64)
	written := int64(math.MaxInt64) // the lowest LastTimestamp among the cleanable segments
	open := true                    // the cleanable range has not ended yet
	for _, s := range sealed {
		if s.EndOffset <= a.StartOffset {
			a.CleanBytes += s.Size
			continue
		}
		if s.FirstTimestamp > 0 {
			earliest = min(earliest, s.FirstTimestamp)
		}
		young := state.Settings.MinLagMs > 0 && s.LastTimestamp > now-state.Settings.MinLagMs
		open = open && !young && s.EndOffset <= state.LastStable
		if open {
			a.CleanableBytes += s.Size
			a.EndOffset = s.EndOffset
			written = min(written, s.LastTimestamp)
		}
	}
	// DeleteRecords or a full key map can leave the first dirty offset within a segment. A pass works on whole segments,
	// so if that one may not be cleaned, a pass for due tombstones must end before it.
	if a.EndOffset == a.StartOffset && !breakage.CompactPastStable {
		a.StartOffset = baseOffsetOf(state.Segments, a.StartOffset)
		a.EndOffset = a.StartOffset
	}
	if due := now - max(0, state.Settings.MaxLagMs); earliest < due {
		a.DelayMs = due - earliest
	}
	if left := state.Cleaned.Left; a.CleanBytes > 0 {
		begins := left.Held != math.MaxInt64 && left.Held <= state.CleanedElsewhere
		// Each pass over an active log leaves new tombstones. If they triggered the next pass as soon as they were due, even
		// a mostly clean log would be read again and again.
		rests := a.CleanableBytes == 0 || written <= now-max(state.Settings.DeleteRetentionMs, restMs)
		a.SomeLeft, a.AllLeft = begins || left.FirstDue <= now, rests && (begins || left.LastDue <= now)
	}
	return a
}

// baseOffsetOf returns the base offset of the segment that has an offset, or that offset if none does.
func baseOffsetOf(segments []Segment, offset int64) int64 {
	for _, s := range segments {
		if s.BaseOffset < offset && offset < s.EndOffset {
			return s.BaseOffset
		}
	}
	return offset
}

// Ratio returns the dirty ratio, from 0 to 1: cleanable bytes divided by the sum of clean and cleanable bytes.
func (a assessment) Ratio() float64 {
	if a.CleanableBytes == 0 {
		return 0
	}
	return float64(a.CleanableBytes) / float64(a.CleanBytes+a.CleanableBytes)
}

// HasWork reports whether a pass would find anything to do.
func (a assessment) HasWork() bool { return a.EndOffset > a.StartOffset || a.SomeLeft }

// Due reports whether a pass is needed: there are cleanable bytes and either the dirty ratio exceeds minRatio or a
// record has exceeded max.compaction.lag.ms (KIP-354); or AllLeft is set. Without AllLeft, an idle log would keep its
// tombstones forever. Unlike SomeLeft, AllLeft waits for the latest delete horizon, so that one pass removes all the
// tombstones.
func (a assessment) Due(minRatio float64) bool {
	return a.CleanableBytes > 0 && (a.DelayMs > 0 || a.Ratio() > minRatio) || a.AllLeft
}

// group splits the segments that start before endOffset into groups of consecutive segments, each to be merged into
// one. A group is limited by segment.bytes, segment.index.bytes, and the int32 range of an index's relative offsets.
func group(segments []Segment, settings Settings, endOffset int64) [][]Segment {
	var groups [][]Segment
	for start := 0; start < len(segments) && segments[start].BaseOffset < endOffset; {
		size, indexBytes := segments[start].Size, segments[start].IndexBytes
		next := start + 1
		for ; next < len(segments) && segments[next].BaseOffset < endOffset; next++ {
			s := segments[next]
			size, indexBytes = size+s.Size, indexBytes+s.IndexBytes
			spans := s.EndOffset-1-segments[start].BaseOffset > math.MaxInt32
			if size > settings.SegmentBytes || indexBytes > settings.IndexBytes || spans {
				break
			}
		}
		groups = append(groups, segments[start:next])
		start = next
	}
	return groups
}
