package window

import (
	"sort"
	"time"

	"github.com/firnlog/firn/internal/sharestate"
)

// Owner identifies the session that holds records.
type Owner uint64

// Range is the offset range [Start, End), whose records all have the delivery count Count.
type Range struct {
	Start, End int64
	Count      int16
}

type phase uint8

const (
	available phase = iota
	acquired
	dying // rejected or at the delivery limit; its dead letter has yet to be written
	done
)

// cell is the state of an offset. Fields that its phase does not use are zero, so that equal neighbours merge.
type cell struct {
	phase    phase
	count    int16
	rejected bool // in the dying phase, whether a member rejected the record
	owner    Owner
	deadline time.Duration
}

type span struct {
	start, end int64
	cell
}

// Counts holds the number of records affected by each kind of event.
type Counts struct {
	Acquired, Accepted, Released, Rejected int64
	TimedOut                               int64 // the lock expired
	Dead                                   int64 // rejected, or at the delivery limit
	Expired                                int64 // removed from the log while unfinished
}

// Window is the state of a share partition. Times are durations since an arbitrary fixed instant. A change takes time
// linear in the number of spans, which is at most about twice the number of unfinished records.
type Window struct {
	start, end int64  // offsets below start are done; offsets from end on were never delivered
	spans      []span // contiguous and in order, covering [start, end)
	scratch    []span
	sizes      [done + 1]int64 // the number of offsets in each phase
	deadline   time.Duration   // the earliest lock deadline, if any record is acquired
	counts     Counts
}

// New returns the window for a stored state. Gaps between its ranges are available.
func New(start int64, stored []sharestate.Range) *Window {
	w := &Window{start: start, end: start}
	for _, r := range stored {
		state := cell{count: r.Count}
		switch r.Delivery {
		case sharestate.Dying:
			state.phase = dying
		case sharestate.Done:
			state = cell{phase: done}
		}
		w.grow(r.Start)
		if r.End > w.end {
			w.spans, w.end = append(w.spans, span{w.end, r.End, state}), r.End
		}
	}
	w.edit(nil, nil)
	return w
}

// Start returns the first offset that is not done.
func (w *Window) Start() int64 { return w.start }

// Stored returns the ranges to store at the coordinator. Acquired records are stored as available, without counting the
// delivery in progress.
func (w *Window) Stored() []sharestate.Range {
	var stored []sharestate.Range
	for _, s := range w.spans {
		r := sharestate.Range{Start: s.start, End: s.end, Count: s.count}
		switch s.phase {
		case acquired:
			r.Count--
		case dying:
			r.Delivery = sharestate.Dying
		case done:
			r.Delivery = sharestate.Done
		}
		if r.Count > 0 || r.Delivery != sharestate.Available {
			stored = append(stored, r)
		}
	}
	return stored
}

// Deadline returns when the earliest acquisition lock expires, or false if no records are acquired.
func (w *Window) Deadline() (at time.Duration, ok bool) { return w.deadline, w.sizes[acquired] > 0 }

// Held returns how many records each owner holds.
func (w *Window) Held() map[Owner]int64 {
	held := map[Owner]int64{}
	for _, s := range w.spans {
		if s.phase == acquired {
			held[s.owner] += s.end - s.start
		}
	}
	return held
}

// OldestCount returns the delivery count of the record at the start offset.
func (w *Window) OldestCount() int16 {
	if len(w.spans) == 0 {
		return 0
	}
	return w.spans[0].count
}

// TakeCounts returns the counts accumulated since the last call, and resets them.
func (w *Window) TakeCounts() Counts {
	counts := w.counts
	w.counts = Counts{}
	return counts
}

// Trim marks all offsets below logStart as done, and reports whether the start offset has advanced.
func (w *Window) Trim(logStart int64) bool {
	if logStart <= w.start {
		return false
	}
	w.grow(logStart)
	w.edit([]Range{{Start: w.start, End: logStart}}, func(_ int, s *span) {
		if s.phase != done {
			w.counts.Expired += s.end - s.start
		}
		s.cell = cell{phase: done}
	})
	return true
}

// grow adds available offsets up to end.
func (w *Window) grow(end int64) {
	if end > w.end {
		w.spans, w.end = append(w.spans, span{start: w.end, end: end}), end
	}
}

// from returns the spans that end above an offset.
func (w *Window) from(offset int64) []span {
	return w.spans[sort.Search(len(w.spans), func(i int) bool { return w.spans[i].end > offset }):]
}

// edit splits the spans at the bounds of ranges, which must ascend, and calls change for each piece inside ranges[i].
func (w *Window) edit(ranges []Range, change func(i int, s *span)) {
	old := w.spans
	w.spans, w.scratch, w.sizes = w.scratch[:0], old, [done + 1]int64{}
	i := 0
	var part span
	for _, rest := range old {
		for ; rest.start < rest.end; rest.start = part.end {
			for i < len(ranges) && ranges[i].End <= rest.start {
				i++
			}
			switch part = rest; {
			case i == len(ranges):
			case ranges[i].Start > part.start:
				part.end = min(part.end, ranges[i].Start)
			default:
				part.end = min(part.end, ranges[i].End)
				change(i, &part)
			}
			w.push(part)
		}
	}
}

func (w *Window) push(s span) {
	if s.phase == acquired && (w.sizes[acquired] == 0 || s.deadline < w.deadline) {
		w.deadline = s.deadline
	}
	w.sizes[s.phase] += s.end - s.start
	switch last := len(w.spans) - 1; {
	case last < 0 && s.phase == done:
		w.start = s.end
	case last >= 0 && w.spans[last].cell == s.cell:
		w.spans[last].end = s.end
	default:
		w.spans = append(w.spans, s)
	}
}
