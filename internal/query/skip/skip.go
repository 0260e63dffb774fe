package skip

import (
	"iter"
	"sort"
)

// Query asks which offsets have no record with a timestamp in [SinceMs, UntilMs), apart from transaction markers.
type Query struct {
	SinceMs, UntilMs int64
	// LateOffset is the offset from which no record is expected in the window, given the maximum lateness that the user
	// specified, or math.MaxInt64 if there is no such offset. From there on, only remote segments whose time bounds
	// overlap the window are read.
	LateOffset int64
}

// Range is the offsets [From, To).
type Range struct{ From, To int64 }

// List is a list of offset ranges to skip. They are in ascending order, and neither overlap nor adjoin.
type List []Range

// Add returns l with [from, to) appended, merging it into the last range if the two touch. It ignores an empty range.
// from must not be below the start of the last range.
func (l List) Add(from, to int64) List {
	switch last := len(l) - 1; {
	case from >= to:
	case last >= 0 && from <= l[last].To:
		l[last].To = max(l[last].To, to)
	default:
		l = append(l, Range{from, to})
	}
	return l
}

// after returns the ranges that end after an offset.
func (l List) after(offset int64) List {
	return l[sort.Search(len(l), func(i int) bool { return l[i].To > offset }):]
}

// Trim returns [from, to) without the skipped offsets at its start and end. If all offsets are skipped, it returns the
// empty range [to, to).
func (l List) Trim(from, to int64) (start, end int64) {
	if rest := l.after(from); from < to && len(rest) > 0 && rest[0].From <= from {
		from = min(rest[0].To, to)
	}
	if rest := l.after(to - 1); from < to && len(rest) > 0 && rest[0].From < to {
		to = rest[0].From
	}
	return from, to
}

// Rest yields the start and end of each part of [from, to) that is not skipped.
func (l List) Rest(from, to int64) iter.Seq2[int64, int64] {
	return func(yield func(int64, int64) bool) {
		next := from
		for _, skipped := range l.after(from) {
			if skipped.From >= to {
				break
			}
			if next < skipped.From && !yield(next, skipped.From) {
				return
			}
			next = skipped.To
		}
		if next < to {
			yield(next, to)
		}
	}
}
