package repair

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

// queue schedules work on partitions. A partition is worked on by one goroutine at a time.
type queue struct {
	wake chan struct{} // capacity 1; signals a change of due or busy

	mu   sync.Mutex // guards the fields below
	due  map[kafka.TopicIDPartition]time.Time
	busy map[kafka.TopicIDPartition]bool
}

func newQueue() *queue {
	return &queue{
		wake: make(chan struct{}, 1), due: map[kafka.TopicIDPartition]time.Time{}, busy: map[kafka.TopicIDPartition]bool{},
	}
}

// add schedules work on a partition after a delay, unless it is already scheduled for an earlier time.
func (q *queue) add(id kafka.TopicIDPartition, delay time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	at := time.Now().Add(delay)
	if earlier, found := q.due[id]; !found || at.Before(earlier) {
		q.due[id] = at
		retry.Wake(q.wake)
	}
}

// take returns the partitions that are due and not busy, and marks them busy. next is when the next partition is due.
func (q *queue) take() (ids []kafka.TopicIDPartition, next time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	next = now.Add(24 * time.Hour)
	for id, at := range q.due {
		switch {
		case q.busy[id]:
		case !at.After(now):
			delete(q.due, id)
			ids, q.busy[id] = append(ids, id), true
		case at.Before(next):
			next = at
		}
	}
	return ids, next
}

func (q *queue) finish(id kafka.TopicIDPartition) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.busy, id)
	retry.Wake(q.wake)
}

// run processes due partitions with bounded concurrency, until ctx ends.
func (q *queue) run(ctx context.Context, workers int, work func(context.Context, kafka.TopicIDPartition)) {
	var group errgroup.Group
	group.SetLimit(workers)
	for ctx.Err() == nil {
		ids, next := q.take()
		for i := 0; i < len(ids) && ctx.Err() == nil; i++ {
			group.Go(func() error {
				defer q.finish(ids[i])
				work(ctx, ids[i])
				return nil
			})
		}
		_ = retry.SleepUntil(ctx, time.Until(next), q.wake) // the loop condition checks ctx
	}
	_ = group.Wait() // the goroutines always return nil
}
