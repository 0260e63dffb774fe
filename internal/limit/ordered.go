package limit

import (
	"context"
	"iter"
	"sync"
)

// Window limits the number and total size of the items that Ordered has started but whose results have not been
// consumed yet.
type Window[T any] struct {
	Items int
	// Bytes limits the total size of the items, as reported by Size. An item that exceeds the limit runs alone. If Size is
	// nil, only Items applies.
	Bytes int64
	Size  func(T) int64
}

// Ordered runs work on several items at a time, and yields the results in the order of the items. An error from the
// items iterator is yielded after the earlier results and ends the sequence. After an error from work, the consumer may
// continue. An item leaves the window when the loop body for its result has returned. When the loop ends, the remaining
// work is cancelled and waited for, and its results are dropped.
//
// items and the loop body run in the caller's goroutine.
func Ordered[T, R any](ctx context.Context, window Window[T], items iter.Seq2[T, error],
	work func(context.Context, T) (R, error),
) iter.Seq2[R, error] {
	return func(yield func(R, error) bool) {
		var workers sync.WaitGroup
		defer workers.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var started pending[R]
		for item, err := range items {
			if err != nil {
				var none R
				if started.drain(0, 0, yield) {
					yield(none, err)
				}
				return
			}
			next := &task[R]{done: make(chan struct{})}
			if window.Size != nil {
				next.bytes = window.Size(item)
			}
			if !started.drain(window.Items-1, window.Bytes-next.bytes, yield) {
				return
			}
			started.tasks, started.bytes = append(started.tasks, next), started.bytes+next.bytes
			workers.Go(func() {
				defer close(next.done)
				next.result, next.err = work(ctx, item)
			})
		}
		started.drain(0, 0, yield)
	}
}

// Each returns the elements of a slice as items for Ordered.
func Each[T any](items []T) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for _, item := range items {
			if !yield(item, nil) {
				return
			}
		}
	}
}

type task[R any] struct {
	bytes  int64
	done   chan struct{} // closed when the fields below are set
	result R
	err    error
}

// pending is the queue of tasks that have been started but whose results have not been yielded, oldest first.
type pending[R any] struct {
	tasks []*task[R]
	bytes int64
}

// drain waits for the oldest tasks and yields their results until at most the given numbers of tasks and bytes remain.
// It returns false if yield does.
func (p *pending[R]) drain(tasks int, bytes int64, yield func(R, error) bool) bool {
	for len(p.tasks) > 0 && (len(p.tasks) > tasks || p.bytes > bytes) {
		oldest := p.tasks[0]
		p.tasks[0] = nil
		p.tasks, p.bytes = p.tasks[1:], p.bytes-oldest.bytes
		<-oldest.done
		if !yield(oldest.result, oldest.err) {
			return false
		}
	}
	return true
}
