package rewrite

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/command"
)

const (
	// maxGarbage is how many objects may wait for their deletion before rewrites pause. Each is a metadata entry
	// that the collector holds in memory, some 8 MiB in all, and a backlog would make millions within the grace time.
	maxGarbage = 32768
	// recountAfter is how long the partitions share one count of a full backlog.
	recountAfter = time.Second
)

// Backlog estimates how many objects wait for their deletion. It is safe for concurrent use.
type Backlog struct {
	garbage func() ([]command.Garbage, error)
	objects atomic.Int64

	counting  *limit.Gate // guards the field below
	countedAt time.Time   // zero until the first count
}

// NewBacklog returns a backlog that is counted when it is first needed.
func NewBacklog(garbage func() ([]command.Garbage, error)) *Backlog {
	return &Backlog{garbage: garbage, counting: limit.NewGate(1)}
}

// full reports whether rewrites must pause.
func (b *Backlog) full(ctx context.Context) (bool, error) {
	if err := b.counting.Enter(ctx); err != nil {
		return false, err
	}
	defer b.counting.Leave()
	if b.countedAt.IsZero() || b.objects.Load() >= maxGarbage && time.Since(b.countedAt) >= recountAfter {
		garbage, err := b.garbage()
		if err != nil {
			return false, err
		}
		b.objects.Store(int64(len(garbage)))
		b.countedAt = time.Now()
	}
	return b.objects.Load() >= maxGarbage, nil
}

// Add counts objects that were replaced.
func (b *Backlog) Add(objects int) { b.objects.Add(int64(objects)) }
