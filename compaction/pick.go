package compaction

import "math"

// assessment is how much of a log can be cleaned, and how urgent that is.
type assessment struct {
	StartOffset    int64 // the first dirty offset
	EndOffset      int64 // the first one that may not be cleaned, the base of a segment
	CleanBytes     int64 // before the dirty part
	CleanableBytes int64 // of the dirty part
	DelayMs        int64 // how long the oldest dirty record has been waiting beyond max.compaction.lag.ms
	// SomeLeft says that a pass would take away tombstones or markers although nothing is dirty, or begin their time;
	// AllLeft, that it could do so with all there are, and is worth it.
	SomeLeft, AllLeft bool
	Awaited           bool // as in the state
}

// restMs is for how long what is dirty, but not enough for a pass, keeps tombstones from calling for one.
const restMs = 24 * 60 * 60 * 1000

// assess finds the part of a log that may be cleaned: it ends before the active segment, before the last stable offset
// and before the first dirty segment with a record that is younger than min.compaction.lag.ms.
func assess(state LogState, now int64) assessment {
	a := assessment{StartOffset: state.Cleaned.Offset, EndOffset: state.Cleaned.Offset, Awaited: state.Awaited}
	if len(state.Segments) == 0 {
		return a
	}
	a.StartOffset = max(state.Cleaned.Offset, state.Segments[0].BaseOffset)
	a.EndOffset = a.StartOffset
	sealed := state.Segments[:len(state.Segments)-1]
	earliest := int64(math.MaxInt64)
	written := int64(math.MaxInt64) // when the oldest segment that may be cleaned was finished
	open := true                    // the dirty part goes on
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
	if due := now - max(0, state.Settings.MaxLagMs); earliest < due {
		a.DelayMs = due - earliest
	}
	if left := state.Cleaned.Left; a.CleanBytes > 0 {
		begins := left.Held != math.MaxInt64 && left.Held <= state.CleanedElsewhere
		// A pass over a log that is written to leaves new tombstones. Were they to call for the next one as soon as it could
		// do something about them, the log would be read over and over, however clean it is.
		rests := a.CleanableBytes == 0 || written <= now-max(state.Settings.DeleteRetentionMs, restMs)
		a.SomeLeft, a.AllLeft = begins || left.FirstDue <= now, rests && (begins || left.LastDue <= now)
	}
	return a
}

// Ratio is the dirty part of what is not cleaned yet but may be, in all that may be cleaned: 0 to 1.
func (a assessment) Ratio() float64 {
	if a.CleanableBytes == 0 {
		return 0
	}
	return float64(a.CleanableBytes) / float64(a.CleanBytes+a.CleanableBytes)
}

// HasWork reports whether a pass would find anything to do.
func (a assessment) HasWork() bool { return a.EndOffset > a.StartOffset || a.SomeLeft }

// Due reports whether a pass is worth it, or must be because of max.compaction.lag.ms (KIP-354), or because a log at
// rest would keep its tombstones for ever. One pass takes them all, once the time of the last one has come: a log that
// is written to has passes anyway.
func (a assessment) Due(minRatio float64) bool {
	return a.CleanableBytes > 0 && (a.DelayMs > 0 || a.Ratio() > minRatio) || a.AllLeft
}

// group puts neighbouring segments together that become one: within segment.bytes, the size of an index, and the
// offsets that an index can tell apart. The segments are those that begin before endOffset.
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
