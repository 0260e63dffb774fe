package fetch

import (
	"cmp"
	"context"

	"github.com/firnlog/firn/broker/storage"
)

// part is the consecutive batches, first through last, that one object contributes to a response.
type part struct {
	object      *object
	first, last batchAt
}

func (p part) size() int64 { return p.last.end() - p.first.position }

func sizeOf(parts []part) (size int64) {
	for _, p := range parts {
		size += p.size()
	}
	return size
}

// join extends a response that has reached the end of its object with batches from the following small objects, as long
// as they are in memory. It never blocks. The caller must close the objects of all returned parts.
func (r *Reader) join(ctx context.Context, at segmentAt, parts []part, req storage.RemoteReadRequest) []part {
	previous := parts[0]
	if previous.last.end() < previous.object.tail.DataBytes || !previous.object.isPlain() {
		return parts
	}
	reserved := cmp.Or(previous.object.from.foundBytes, maxChunkBytes)
	left := min(int64(req.MaxBytes), maxChunkBytes, reserved) - previous.size()
	for entry, err := range segmentsInMemory(ctx, at.tree, at.entry.EndOffset, req.UpTo) {
		if err != nil || !isSmall(entry) || entry.DataBytes > left {
			break
		}
		o := r.newObject(previous.object.visit, segmentOf(at.tree, entry))
		next, ok := o.continuation(ctx, previous.last.header.NextOffset(), req)
		if !ok {
			o.close(nil)
			break
		}
		parts, previous, left = append(parts, next), next, left-next.size()
		if next.last.end() < o.tail.DataBytes {
			break
		}
	}
	return parts
}

// isPlain reports whether an object has neither lost offsets nor aborted transactions. Only such objects are joined in
// one response, because a response has a single list of aborted transactions, and two objects' lists may disagree after
// a data loss.
func (o *object) isPlain() bool { return len(o.tail.Lost) == 0 && len(o.tail.AbortedTransactions) == 0 }

// continuation returns a small object's batches from offset on, for appending to a response. It returns false if the
// object is not in memory, has lost offsets or aborted transactions, or cannot be read, or if the first batch is not
// within [offset, req.UpTo). The response then ends before this object, and the consumer's next read handles it.
func (o *object) continuation(ctx context.Context, offset int64, req storage.RemoteReadRequest) (part, bool) {
	if !o.openInMemory() || !o.isPlain() || !o.has(0, o.tail.DataBytes) {
		return part{}, false
	}
	first, err := o.seek(ctx, 0, max(offset, o.entry.BaseOffset))
	if err != nil || first.header.BaseOffset() < offset || first.header.NextOffset() > req.UpTo {
		return part{}, false
	}
	last, err := o.extend(ctx, first, req)
	return part{object: o, first: first, last: last}, err == nil
}
