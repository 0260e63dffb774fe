package manifest

import (
	"cmp"
	"context"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// HasLost reports whether one of the given items has lost offsets.
func HasLost(items ...command.Item) bool {
	return slices.ContainsFunc(items, func(item command.Item) bool {
		return item.Summary().Flags&command.HasLostOffsets != 0
	})
}

// lostKey is the cache key for the result of tailFacts: the segment's upload id.
type lostKey kafka.UUID

// lostTailBytes limits the total size of the segment tails that one call of Lost reads concurrently.
const lostTailBytes = 4 << 20

// Lost returns the ranges of lost offsets that overlap [from, to), in order. It reads only objects flagged with
// command.HasLostOffsets.
func (t *Tree) Lost(ctx context.Context, from, to int64) (found []segment.Lost, err error) {
	entries, err := t.withLost(ctx, t.items, from, to)
	if err != nil {
		return nil, err
	}
	window := limit.Window[command.SegmentEntry]{
		Items: objectstore.MaxRequests, Bytes: lostTailBytes,
		Size: func(entry command.SegmentEntry) int64 { return int64(entry.TailBytes) },
	}
	for more, err := range limit.Ordered(ctx, window, limit.Each(entries), t.tailFacts) {
		if err != nil {
			return nil, err
		}
		found = append(found, more.lost...)
	}
	return slices.DeleteFunc(found, func(l segment.Lost) bool { return l.EndOffset <= from || l.BaseOffset >= to }), nil
}

// withLost returns the segments in [from, to) that have lost offsets, in order.
func (t *Tree) withLost(ctx context.Context, items []command.Item, from, to int64) (
	entries []command.SegmentEntry, err error,
) {
	var marked []command.Item
	for _, item := range overlapping(items, from, to) {
		if !HasLost(item) {
			continue
		}
		if entry, isSegment := item.(command.SegmentEntry); isSegment {
			entries = append(entries, entry)
		} else {
			marked = append(marked, item)
		}
	}
	for inner, err := range t.openAll(ctx, marked) {
		if err != nil {
			return nil, err
		}
		more, err := t.withLost(ctx, inner, from, to)
		if err != nil {
			return nil, err
		}
		entries = append(entries, more...)
	}
	slices.SortFunc(entries, func(a, b command.SegmentEntry) int { return cmp.Compare(a.BaseOffset, b.BaseOffset) })
	return entries, nil
}

// tailFacts returns a segment's lost offsets and largest record timestamp. It reads them from the object's tail, and
// caches them.
func (t *Tree) tailFacts(ctx context.Context, entry command.SegmentEntry) (*kept, error) {
	m := t.manifests
	if known := m.lookup(lostKey(entry.UploadID)); known != nil {
		return known, nil
	}
	if err := ctx.Err(); err != nil { // a page that has run out of time still asks for what is cached
		return nil, err
	}
	tail, err := t.ReadTail(ctx, m.options.Bucket, entry)
	if err != nil {
		return nil, err
	}
	facts := &kept{
		key: lostKey(entry.UploadID), bytes: treeBytes + itemBytes*int64(len(tail.Lost)),
		lost: tail.Lost, maxTimestamp: tail.TimeBounds.Max,
	}
	m.keep(facts)
	return facts, nil
}
