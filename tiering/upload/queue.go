package upload

import (
	"context"
	"slices"
	"sync"
)

// queue assigns upload slots. It prefers the segment with the oldest records, so that the partition furthest behind
// goes first. Every fairTurn-th slot goes to the longest waiter instead, so that one large backlog cannot starve the
// other partitions.
type queue struct {
	mu      sync.Mutex // guards the fields below
	width   int
	room    int64 // maximum total weight; 0 means no limit
	inside  int
	weight  int64    // total weight of the running uploads
	turns   int      // how many slots have been given to waiters
	waiting []waiter // in arrival order
}

type waiter struct {
	since  int64 // append time of the segment's oldest record in Unix ms; −1 (unknown) sorts first
	weight int64
	turn   chan struct{} // closed when the slot is granted
}

const fairTurn = 4

// enter waits for an upload slot, or returns ctx.Err(). since is the append time of the segment's oldest record, which
// determines its priority.
func (q *queue) enter(ctx context.Context, since, weight int64) error {
	q.mu.Lock()
	if q.inside < q.width && q.fits(weight) && len(q.waiting) == 0 {
		q.inside, q.weight = q.inside+1, q.weight+weight
		q.mu.Unlock()
		return nil
	}
	w := waiter{since: since, weight: weight, turn: make(chan struct{})}
	q.waiting = append(q.waiting, w)
	q.mu.Unlock()
	select {
	case <-w.turn:
		return nil
	case <-ctx.Done():
		q.giveUp(w)
		return ctx.Err()
	}
}

// giveUp removes a waiter. If it was just granted a slot, the slot goes to the next waiter.
func (q *queue) giveUp(w waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	at := slices.IndexFunc(q.waiting, func(other waiter) bool { return other.turn == w.turn })
	if at >= 0 {
		q.waiting = slices.Delete(q.waiting, at, at+1)
	} else {
		q.inside, q.weight = q.inside-1, q.weight-w.weight
	}
	q.admit()
}

func (q *queue) leave(weight int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.inside, q.weight = q.inside-1, q.weight-weight
	q.admit()
}

// setLimits sets the number of slots (width) and the maximum total weight (room; 0 is unlimited). Running uploads keep
// their slots.
func (q *queue) setLimits(width int, room int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.width, q.room = width, room
	q.admit()
}

// fits reports whether the weight limit allows another upload. The caller must hold mu.
func (q *queue) fits(weight int64) bool { return q.room == 0 || q.weight+weight <= q.room }

// admit grants free slots to waiters. It stops if the next waiter would exceed the weight limit, because skipping it
// would let small uploads starve large ones. The caller must hold mu.
func (q *queue) admit() {
	for q.inside < q.width && len(q.waiting) > 0 {
		at := nextTurn(q.waiting, q.turns+1)
		next := q.waiting[at]
		if !q.fits(next.weight) {
			return
		}
		close(next.turn)
		q.waiting = slices.Delete(q.waiting, at, at+1)
		q.turns, q.inside, q.weight = q.turns+1, q.inside+1, q.weight+next.weight
	}
}

// nextTurn returns the index of the waiter that gets the next slot: the longest-waiting one if turn is a multiple of
// fairTurn, and otherwise the one with the oldest records.
func nextTurn(waiting []waiter, turn int) int {
	if turn%fairTurn == 0 {
		return 0
	}
	next := 0
	for i, w := range waiting {
		if w.since < waiting[next].since {
			next = i
		}
	}
	return next
}
