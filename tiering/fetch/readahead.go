package fetch

import (
	"context"
	"math"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
)

const (
	// minObjectWeight is the least that an object counts in a window, so the first window has at most 32 objects.
	minObjectWeight = maxChunkBytes / 32
	// tailWindows is how far beyond the window manifest objects and tails are read. The window would otherwise stand
	// still at each border for two round trips.
	tailWindows = 2
)

// readOn reads ahead of a consumer whose answer has ended in an object, across segment borders.
func (r *Reader) readOn(ctx context.Context, at segmentAt, o *object, got answered, p pace) {
	index := o.index(got.end - 1)
	plan := r.streams.note(at.tp, o.flow, got, chunkID{o.entry.UploadID, index}, p)
	if plan.bytes == 0 {
		return
	}
	next := (index + 1) * o.chunkBytes
	left := plan.bytes - max(o.tail.DataBytes-next, 0)
	if o.readAhead(next, plan.bytes, plan) && left+tailWindows*plan.bytes > 0 && o.entry.EndOffset < at.tree.End {
		r.readBeyond(ctx, at.tree, o.entry.EndOffset, left, plan)
	}
}

// readAhead queues the chunks of a range of the data, and reports whether there was memory for all of them.
func (o *object) readAhead(position, bytes int64, plan plan) bool {
	for end := min(position+bytes, o.tail.DataBytes); position < end; position += o.chunkBytes {
		if !o.reader.chunks.readAhead(o, o.index(position), plan) {
			return false
		}
	}
	return true
}

// readBeyond reads left bytes of the segments from an offset on ahead, and the tails of those that follow. It does not
// wait, or it could fall behind the consumer and download again what that has passed: where a manifest object or a tail
// is not there yet, the next call goes on.
func (r *Reader) readBeyond(ctx context.Context, tree *manifest.Tree, from, left int64, plan plan) {
	for entry, err := range segmentsInMemory(ctx, tree, from, math.MaxInt64) {
		if err != nil || !r.readAheadIn(ctx, tree, entry, left, plan) {
			return
		}
		if left -= max(entry.DataBytes, minObjectWeight); left+tailWindows*plan.bytes <= 0 {
			return
		}
	}
}

// readAheadIn queues the first bytes of a segment, or its tail, and reports whether there was memory for that.
func (r *Reader) readAheadIn(ctx context.Context, tree *manifest.Tree, entry command.SegmentEntry, bytes int64,
	plan plan,
) bool {
	first := chunkID{entry.UploadID, 0}
	whole := isSmall(entry) && (bytes <= 0 || !r.options.Cache.Has(first.cached())) // the disk has no tails
	if whole && (bytes <= 0 || r.chunks.has(first)) {
		return true
	}
	o := r.newObject(ctx, segmentOf(tree, entry))
	if whole {
		return r.chunks.readAhead(o, 0, plan)
	}
	tail := r.chunks.peek(o, tailIndex)
	if tail == nil {
		return r.chunks.readAhead(o, tailIndex, plan)
	}
	defer r.chunks.release(tail)
	o.tail, o.chunkBytes = tail.tail, chunkBytesOf(tail.tail)
	return o.readAhead(0, bytes, plan)
}
