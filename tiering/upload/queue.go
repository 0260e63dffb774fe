package upload

import (
	"context"
	"slices"
	"sync"
)

// queue gives the slots of uploads to those who wait for one: to the segment that has waited longest for the bucket, so
// that the partition furthest behind comes first. Every fairTurn-th slot goes to who has been in the queue longest, or
// a large backlog of old segments would keep the newest records of all other partitions back until it is done.
type queue struct {
	mu      sync.Mutex // guards the fields below
	width   int
	room    int64 // limits weight; 0 does not
	inside  int
	weight  int64    // the sum of those inside
	turns   int      // how many slots have been given to waiters
	waiting []waiter // in the order they came
}

type waiter struct {
	since  int64 // when the segment's oldest record was appended, in Unix ms; −1 unknown, which is long ago
	weight int64
	turn   chan struct{} // closed when the slot is theirs
}

const fairTurn = 4

// enter waits for a slot. Its error is that of ctx.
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

// giveUp leaves the queue. A slot that came at the same moment goes on to the next.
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

// setLimits changes how many slots there are, and their total weight. Who has one keeps it.
func (q *queue) setLimits(width int, room int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.width, q.room = width, room
	q.admit()
}

// fits needs mu.
func (q *queue) fits(weight int64) bool { return q.room == 0 || q.weight+weight <= q.room }

// admit gives free slots away. A waiter that does not fit keeps its turn, or small ones would starve it. It needs mu.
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

// nextTurn picks who gets the given turn.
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
