package stall

import (
	"sync/atomic"
	"time"
)

// Interval is how often Sample must be called. A stall is noticed at most this much after its timeout.
const Interval = 500 * time.Millisecond

// groups is the number of counters in a Watch. Each counts the unfinished operations that started in one sampling
// interval. If all are in use, several intervals share a counter.
const groups = 32

// Watch tracks the operations in progress on one disk. They are counted in groups, one for each interval in which they
// started, so an operation costs two atomic additions. The zero value is ready to use.
type Watch struct {
	open    atomic.Uint32 // the group that new operations join
	pending [groups]atomic.Int32
	age     [groups]time.Duration // time since each group stopped taking operations; used only by Sample
}

// Operation is a disk operation in progress.
type Operation struct{ pending *atomic.Int32 }

// Begin marks the start of an operation. On a nil Watch it does nothing.
func (w *Watch) Begin() Operation {
	if w == nil {
		return Operation{}
	}
	pending := &w.pending[w.open.Load()]
	pending.Add(1)
	return Operation{pending}
}

// End marks the end of the operation.
func (o Operation) End() {
	if o.pending != nil {
		o.pending.Add(-1)
	}
}

// Sample returns a lower bound on the age of the oldest operation in progress. A single goroutine must call it every
// Interval. It measures time by counting calls instead of reading a clock, so that a suspended process is not mistaken
// for a stalled disk.
func (w *Watch) Sample() (oldest time.Duration) {
	open := w.open.Load()
	next := open
	for group := range uint32(groups) {
		switch {
		case group == open:
		case w.pending[group].Load() > 0:
			w.age[group] += Interval
			oldest = max(oldest, w.age[group])
		default:
			w.age[group], next = 0, group
		}
	}
	w.open.Store(next)
	return oldest
}
