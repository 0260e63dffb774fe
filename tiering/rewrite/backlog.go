package rewrite

import (
	"context"
	"iter"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/command"
)

const (
	// maxGarbage is the number of objects awaiting deletion at which merges and packing pause. Each object is a metadata
	// entry that the garbage collector reads in every round, and unthrottled rewrites could create millions within one
	// grace period.
	maxGarbage = 32768
	// recountAfter is the minimum time before a full backlog is counted again.
	recountAfter = time.Second
)

// Backlog estimates the number of garbage objects awaiting deletion. It is safe for concurrent use.
type Backlog struct {
	garbage func(first command.CollectedObject) iter.Seq2[command.Garbage, error]
	objects atomic.Int64

	counting  *limit.Gate // guards the field below
	countedAt time.Time   // zero until the first count
}

// NewBacklog returns a Backlog that counts the objects yielded by garbage on first use.
func NewBacklog(garbage func(first command.CollectedObject) iter.Seq2[command.Garbage, error]) *Backlog {
	return &Backlog{garbage: garbage, counting: limit.NewGate(1)}
}

// full reports whether the backlog has reached maxGarbage, so that rewrites must pause.
func (b *Backlog) full(ctx context.Context) (bool, error) {
	if err := b.counting.Enter(ctx); err != nil {
		return false, err
	}
	defer b.counting.Leave()
	if b.countedAt.IsZero() || b.objects.Load() >= maxGarbage && time.Since(b.countedAt) >= recountAfter {
		var objects int64
		for _, err := range b.garbage(command.CollectedObject{}) {
			if err != nil {
				return false, err
			}
			objects++
			if objects == maxGarbage {
				break
			}
		}
		b.objects.Store(objects)
		b.countedAt = time.Now()
	}
	return b.objects.Load() >= maxGarbage, nil
}

// Add adds objects that a rewrite has replaced to the estimate.
func (b *Backlog) Add(objects int) { b.objects.Add(int64(objects)) }
