package bulk

import (
	"context"
	"iter"

	"github.com/firnlog/firn/broker/record"
)

// Extent is the portion of a remote segment that falls within a requested offset range.
type Extent struct {
	Range
	Bytes int64 // size of the batches; estimated from the offsets if the range covers only part of the object
}

// Extents yields an Extent for each remote segment in the range, in offset order. It reads only manifests, and stops
// after the first error.
func (r *Reader) Extents(ctx context.Context, wanted Range) iter.Seq2[Extent, error] {
	return func(yield func(Extent, error) bool) {
		for o, err := range r.objects(ctx, []Range{wanted}) {
			if err != nil {
				yield(Extent{}, classifyError(place{wanted.Partition, o.wanted.From, o.key}, err))
				return
			}
			part := Range{wanted.Partition, o.wanted.From, min(o.wanted.To, o.entry.EndOffset)}
			share := float64(part.To-part.From) / float64(o.entry.EndOffset-o.entry.BaseOffset)
			if !yield(Extent{part, int64(share * float64(o.entry.DataBytes))}, nil) {
				return
			}
		}
	}
}

// Chunks calls visit for each chunk of the range, in order. It reads ahead like Read, but has no concurrent decode
// step. A chunk is valid only until visit returns.
func (r *Reader) Chunks(ctx context.Context, wanted Range, visit func(*Chunk) error) error {
	room := newRoom(r.memoryBytes, 0)
	for p, err := range r.verified(ctx, []Range{wanted}, room) {
		if err != nil {
			return err
		}
		if err := visit(p.chunk); err != nil {
			return err
		}
		room.leave(p)
	}
	return ctx.Err()
}

// Batches is like Chunks, but calls visit for each batch.
func (r *Reader) Batches(ctx context.Context, wanted Range, visit func(record.Batch) error) error {
	return r.Chunks(ctx, wanted, func(chunk *Chunk) error { return chunk.EachBatch(visit) })
}

// FirstBatches is like Batches but does not read ahead. It suits callers that are likely to stop early.
func (r *Reader) FirstBatches(ctx context.Context, wanted Range, visit func(record.Batch) error) error {
	for split, err := range r.Splits(ctx, []Range{wanted}) {
		if err != nil {
			return err
		}
		chunk, err := r.ReadSplit(ctx, split)
		if err != nil {
			return err
		}
		if err := chunk.EachBatch(visit); err != nil {
			return err
		}
	}
	return nil
}
