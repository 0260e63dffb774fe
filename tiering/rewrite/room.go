package rewrite

import (
	"context"
	"iter"

	"golang.org/x/sync/semaphore"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// ShareBytes is the most memory that the work on one partition may reserve in a Room. It suffices for one object of
	// any size, which is read in blocks, or for several small objects that total ShareBytes.
	ShareBytes = aheadBytes
	// minWeight is the minimum Weight. It covers a small object's buffers, and limits a partition to 128 temporary files.
	minWeight = 256 << 10
)

// Weight returns the memory to reserve in a Room for rewriting an object of the given size.
func Weight(bytes int64) int64 { return min(max(bytes, minWeight), ShareBytes) }

// Room is a weighted semaphore that limits the memory and temporary files of a job that rewrites several partitions
// concurrently.
type Room struct{ bytes *semaphore.Weighted }

// NewRoom returns a Room of shares × ShareBytes bytes.
func NewRoom(shares int64) *Room { return &Room{semaphore.NewWeighted(shares * ShareBytes)} }

// Enter reserves memory for a piece of work, waiting if necessary. plan chooses the work and returns its total Weight.
// It is called again after each wait, so that the work never starts from an outdated decision. On success, the caller
// must call leave when the work is done.
func (r *Room) Enter(ctx context.Context, plan func() (weight int64, err error)) (leave func(), err error) {
	held := int64(0)
	leave = func() { r.bytes.Release(held) }
	for {
		weight, err := plan()
		if weight = min(weight, ShareBytes); err == nil && weight <= held {
			return leave, nil
		}
		leave()
		held = weight
		if err != nil {
			return nil, err
		}
		if r.bytes.TryAcquire(held) {
			return leave, nil
		}
		if err := r.bytes.Acquire(ctx, held); err != nil {
			return nil, err
		}
	}
}

// InOrder replaces several objects of a log concurrently, within ShareBytes of memory, and yields the results in order.
// replace must use the Log passed to it, which delays each commit until the loop body has accepted the previous result.
// The commits therefore match those of a serial loop.
func InOrder[R any](ctx context.Context, l *Log, entries []command.SegmentEntry,
	replace func(context.Context, *Log, command.SegmentEntry) (R, error),
) iter.Seq2[R, error] {
	return func(yield func(R, error) bool) {
		indexes, turns := make([]int, len(entries)), make([]chan struct{}, len(entries)+1)
		for i := range entries {
			indexes[i], turns[i+1] = i, make(chan struct{})
		}
		window := limit.Window[int]{
			Items: objectstore.MaxRequests, Bytes: ShareBytes,
			Size: func(i int) int64 { return Weight(entries[i].UnpackedBytes()) },
		}
		sealed, next := map[kafka.UUID][]command.Item{}, 1
		work := func(ctx context.Context, i int) (R, error) {
			own := *l
			own.turn, own.sealed = turns[i], sealed
			return replace(ctx, &own, entries[i])
		}
		for result, err := range limit.Ordered(ctx, window, limit.Each(indexes), work) {
			if !yield(result, err) {
				return
			}
			close(turns[next])
			next++
		}
	}
}

// awaitTurn blocks until InOrder allows this Log's replacement to commit. Outside InOrder, it returns at once.
func (l *Log) awaitTurn(ctx context.Context) error {
	if l.turn != nil {
		select {
		case <-l.turn:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// openSealed returns the items of a manifest object. If an earlier commit in the same InOrder call wrote the object,
// they come from l.sealed without a download.
func (l *Log) openSealed(ctx context.Context, reference command.Reference) ([]command.Item, error) {
	if items, found := l.sealed[reference.UploadID]; found {
		delete(l.sealed, reference.UploadID)
		return items, nil
	}
	return l.options.Manifests.Open(ctx, l.tp, reference)
}
