package merge

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/limit"
)

const (
	// MaxGarbage is how many objects may wait for their deletion before merges pause. Each is an entry of the metadata
	// that the collector holds in memory, some 8 MiB in all, and a backlog would make millions within the grace time.
	MaxGarbage = 32768
	// recountAfter is how long the partitions share one count of a full backlog.
	recountAfter = time.Second
)

// Backlog estimates how many objects wait for their deletion. It is safe for concurrent use.
type Backlog struct {
	metadata Metadata
	objects  atomic.Int64

	counting  *limit.Gate // guards the field below
	countedAt time.Time   // zero until the first count
}

// NewBacklog returns a backlog that is counted when it is first needed.
func NewBacklog(metadata Metadata) *Backlog {
	return &Backlog{metadata: metadata, counting: limit.NewGate(1)}
}

// Full reports whether rewrites must pause.
func (b *Backlog) Full(ctx context.Context) (bool, error) {
	if err := b.counting.Enter(ctx); err != nil {
		return false, err
	}
	defer b.counting.Leave()
	if b.countedAt.IsZero() || b.objects.Load() >= MaxGarbage && time.Since(b.countedAt) >= recountAfter {
		garbage, err := b.metadata.Garbage()
		if err != nil {
			return false, err
		}
		b.objects.Store(int64(len(garbage)))
		b.countedAt = time.Now()
	}
	return b.objects.Load() >= MaxGarbage, nil
}

// Add counts objects that were replaced.
func (b *Backlog) Add(objects int) { b.objects.Add(int64(objects)) }
