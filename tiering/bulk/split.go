package bulk

import (
	"context"
	"fmt"
	"iter"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Split is a sequence of whole batches in a remote segment that is read with one request. The splits of a partition are
// contiguous, and no batch belongs to two of them.
type Split struct {
	Partition int32
	Entry     command.SegmentEntry
	Key       string // the object's key
	// Position and Size are the byte range of the batches in the object's data.
	Position, Size int64
	// [From, To) are the offsets to read. Records outside them are not part of the log, or were not requested. The
	// ranges of adjacent splits may overlap, because objects are cut using a sparse index.
	From, To int64

	tail *segment.Tail // the object's indexes; nil if they were not read when the split was planned
	// chained is true if the next split is also read. Only that one then downloads the checksum chunk that the two
	// share; see Reader.readSplit.
	chained bool
	last    bool // the last split to read from this object
}

// whole reports whether the split covers an entire small object, whose data and segment.Tail are read together.
func (s *Split) whole() bool { return s.Position == 0 && s.Size == s.Entry.DataBytes && s.tail == nil }

// span returns the byte range [begin, end) that the split's buffer holds. The whole chunks in [begin, verified)
// are downloaded.
func (s *Split) span(tail *segment.Tail) (begin, verified, end int64) {
	begin, end = s.Position/tail.ChunkBytes*tail.ChunkBytes, s.Position+s.Size
	if s.chained {
		return begin, end / tail.ChunkBytes * tail.ChunkBytes, end
	}
	end = min((end+tail.ChunkBytes-1)/tail.ChunkBytes*tail.ChunkBytes, tail.DataBytes)
	return begin, end, end
}

// memoryBytes returns the buffer size needed to read a split returned by Reader.cut.
func (s *Split) memoryBytes() int64 {
	if s.tail == nil {
		return s.Entry.UnpackedBytes()
	}
	begin, _, end := s.span(s.tail)
	return end - begin
}

// object is a remote segment of the snapshot, with the range to read from it.
type object struct {
	wanted Range
	entry  command.SegmentEntry
	key    string
	tail   *segment.Tail // the object's indexes; nil until they are read, and for a small object, which is read whole
	err    error         // the error from listing the object or prefetching its tail
}

// objectsOf yields the objects that overlap a range, in order. An error ends the sequence, and comes with the part of
// the range that has not been yielded.
func (r *Reader) objectsOf(ctx context.Context, wanted Range) iter.Seq2[object, error] {
	return func(yield func(object, error) bool) {
		tree, err := r.manifests.Get(ctx, kafka.TopicIDPartition{ID: r.snapshot.TopicID, Partition: wanted.Partition})
		if err != nil {
			yield(object{wanted: wanted}, err)
			return
		}
		wanted.From, wanted.To = max(wanted.From, tree.Start), min(wanted.To, tree.End)
		if wanted.From >= wanted.To {
			return
		}
		for item, err := range tree.Walk(ctx, wanted.From, wanted.To) {
			if err != nil {
				yield(object{wanted: wanted, key: tree.Key(item).String()}, err)
				return
			}
			entry, isSegment := item.(command.SegmentEntry)
			if !isSegment {
				continue
			}
			if entry.BaseOffset > wanted.From {
				yield(object{wanted: wanted}, gap(tree, wanted.From, entry.BaseOffset))
				return
			}
			if !yieldIntact(ctx, tree, object{wanted: wanted, entry: entry, key: tree.Key(entry).String()}, yield) {
				return
			}
			wanted.From = entry.EndOffset
		}
		if wanted.From < wanted.To {
			yield(object{wanted: wanted}, gap(tree, wanted.From, wanted.To))
		}
	}
}

// yieldIntact yields an object, and reports whether to continue. If the wanted range includes lost offsets, it yields
// only the range before them, followed by an error.
func yieldIntact(ctx context.Context, tree *manifest.Tree, o object, yield func(object, error) bool) (goOn bool) {
	if o.entry.Summary().IsPlaceholder() { // it has no data bytes, and must not pass for an empty object
		yield(o, objectstore.ErrNotFound)
		return false
	}
	if !manifest.HasLost(o.entry) {
		return yield(o, nil)
	}
	lost, err := tree.Lost(ctx, o.wanted.From, min(o.wanted.To, o.entry.EndOffset))
	if err == nil && len(lost) == 0 {
		return yield(o, nil)
	}
	if err == nil {
		intact := o
		if intact.wanted.To = lost[0].BaseOffset; intact.wanted.From < intact.wanted.To && !yield(intact, nil) {
			return false
		}
		o.wanted.From, err = max(o.wanted.From, lost[0].BaseOffset), &segment.LostError{Lost: lost[0]}
	}
	yield(o, err)
	return false
}

func gap(tree *manifest.Tree, from, to int64) error {
	return fmt.Errorf("the manifest covers [%d, %d) but has no object for [%d, %d)", tree.Start, tree.End, from, to)
}

// small reports whether an object is small enough to be read with one request, including its segment.Tail.
func (r *Reader) small(o object) bool { return o.entry.UnpackedBytes() <= r.splitBytes }

// cut divides an object into splits. o.tail may be nil for a small object.
func (r *Reader) cut(o object) []Split {
	tail := o.tail
	whole := Split{
		Partition: o.wanted.Partition, Entry: o.entry, Key: o.key, Size: o.entry.DataBytes,
		From: max(o.wanted.From, o.entry.BaseOffset), To: min(o.wanted.To, o.entry.EndOffset), tail: tail, last: true,
	}
	if tail == nil || r.small(o) {
		return []Split{whole}
	}
	unit := max(r.splitBytes/tail.ChunkBytes*tail.ChunkBytes, tail.ChunkBytes)
	end := tail.PositionPast(whole.To)
	var splits []Split
	from := whole.From
	for position := tail.Position(whole.From); position < end; {
		next := tail.Cut((position/unit + 1) * unit)
		split := whole
		split.Position, split.Size = position, min(next.Position, end)-position
		split.From, split.To = from, min(whole.To, next.Below)
		splits = append(splits, split)
		position, from = next.Position, max(from, next.From)
	}
	if len(splits) == 0 { // compaction has removed all batches in the range
		whole.Size = 0
		return []Split{whole}
	}
	for i := range len(splits) - 1 {
		splits[i].chained, splits[i].last = true, false
	}
	return splits
}

// Splits yields the splits that cover the ranges, in the given order and by ascending offset. It reads the tails of
// large objects on demand, but no data. An error ends the sequence.
func (r *Reader) Splits(ctx context.Context, ranges []Range) iter.Seq2[Split, error] {
	return func(yield func(Split, error) bool) {
		for _, wanted := range ranges {
			for o, err := range r.objectsOf(ctx, wanted) {
				if err == nil && !r.small(o) {
					o.tail, err = r.readTail(ctx, o.key, o.entry)
				}
				if err != nil {
					yield(Split{}, classifyError(place{o.wanted.Partition, o.wanted.From, o.key}, err))
					return
				}
				for _, split := range r.cut(o) {
					if !yield(split, nil) {
						return
					}
				}
			}
		}
	}
}
