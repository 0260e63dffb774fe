package bulk

import (
	"context"
	"iter"

	"github.com/firnlog/firn/internal/limit"
)

// Delivered describes the part of the log that a value was decoded from.
type Delivered struct {
	Split Split
	// Next is the offset at which to resume the partition. All earlier records of its range have been delivered.
	Next int64
}

const (
	// decoders is the number of splits that are decoded concurrently. The sequential visit callback cannot keep up with
	// more.
	decoders = 4
	// splitsPerRequest multiplied by the concurrency is the maximum number of splits that are read ahead while one request
	// is slow.
	splitsPerRequest = 4
)

// Read reads ranges of the snapshot, in order: partition after partition as they are given, offsets ascending. Splits
// are read and decoded several at a time, across partitions, and visited one by one. decode runs concurrently. Its
// result may alias the chunk, whose memory is reused once visit has returned. The read stops on an error from decode,
// visit or the bucket, or when ctx ends. By the time it returns, all goroutines have exited and all splits before the
// error have been visited. *GoneError and *DamagedError include the offset at which to resume.
//
// Splits and decoded values take about Options.MemoryBytes.
func Read[T any](ctx context.Context, r *Reader, ranges []Range, decode func(*Chunk) (T, error),
	visit func(Delivered, T) error,
) error {
	type decoded struct {
		*piece
		value T
	}
	room := newRoom(r.memoryBytes, min(decoders, r.concurrency))
	for next, err := range limit.Ordered(ctx, room.decoding(), r.verified(ctx, ranges, room),
		func(_ context.Context, p *piece) (decoded, error) {
			value, err := decode(p.chunk)
			if err != nil {
				return decoded{}, classifyError(p.at, err)
			}
			return decoded{p, value}, nil
		}) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err == nil {
			err = visit(Delivered{Split: next.split, Next: next.chunk.Next}, next.value)
		}
		if err != nil {
			return err
		}
		room.leave(next.piece)
	}
	return ctx.Err()
}

// piece holds a split with its buffer and its result while it passes through a read.
type piece struct {
	split  Split
	memory buffer
	chunk  *Chunk
	err    error // the error from planning or reading the split
	at     place // where to resume the partition if the piece is not delivered
}

// verified reads the splits of the given ranges and yields them in order, each after all its bytes are verified. It
// stops after the first error.
func (r *Reader) verified(ctx context.Context, ranges []Range, room *room) iter.Seq2[*piece, error] {
	return func(yield func(*piece, error) bool) {
		ctx := r.inFlow(ctx)
		next := map[int32]int64{} // the next offset of each partition
		var held *piece           // a piece whose last bytes arrive with the next split
		pass := func(p *piece, err error) bool {
			partition := p.split.Partition
			p.at = place{partition, max(p.split.From, next[partition]), p.split.Key}
			if ctx.Err() != nil {
				yield(nil, ctx.Err())
				return false
			}
			if err != nil {
				yield(nil, classifyError(p.at, err))
				return false
			}
			next[partition] = p.chunk.Next
			return yield(p, nil)
		}
		window := room.reading(splitsPerRequest * r.concurrency)
		for p, err := range limit.Ordered(ctx, window, r.pieces(ctx, ranges, room), r.readPiece) {
			if held != nil {
				if err == nil {
					err = r.join(held, p)
				}
				if !pass(held, err) {
					return
				}
			}
			held = nil
			if err == nil && p.split.chained {
				held = p
			} else if !pass(p, err) {
				return
			}
		}
	}
}

// pieces yields a piece for each split of the given ranges. After a failure, the last piece carries the error.
func (r *Reader) pieces(ctx context.Context, ranges []Range, room *room) iter.Seq2[*piece, error] {
	return func(yield func(*piece, error) bool) {
		for o, err := range r.withTails(ctx, ranges) {
			if err != nil {
				failed := Split{Partition: o.wanted.Partition, Key: o.key, From: o.wanted.From}
				yield(&piece{split: failed, err: err}, nil)
				return
			}
			for _, split := range r.cut(o) {
				if !yield(room.admit(split), nil) {
					return
				}
			}
		}
	}
}

func (r *Reader) readPiece(ctx context.Context, p *piece) (*piece, error) {
	if p.err == nil {
		p.chunk, p.err = r.readSplit(ctx, p.split, &p.memory)
	}
	return p, p.err
}

// join completes the first of two consecutive splits with the verified bytes of the chunk that they share.
func (r *Reader) join(first, second *piece) (err error) {
	copy(first.chunk.edge, second.chunk.head)
	first.chunk, err = r.parse(first.split, first.split.tail, first.chunk.data)
	return err
}
