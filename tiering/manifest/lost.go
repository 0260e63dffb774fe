package manifest

import (
	"context"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/segment"
)

// HasLost reports whether one of some items has lost offsets.
func HasLost(items ...command.Item) bool {
	return slices.ContainsFunc(items, func(item command.Item) bool {
		return item.Summary().Flags&command.HasLostOffsets != 0
	})
}

// lostKey names the lost ranges of an object in the cache.
type lostKey kafka.UUID

// Lost returns the lost ranges that overlap [from, to), in order. It reads only the objects that have some.
func (t *Tree) Lost(ctx context.Context, from, to int64) (found []segment.Lost, err error) {
	return t.lost(ctx, t.items, from, to)
}

func (t *Tree) lost(ctx context.Context, items []command.Item, from, to int64) (found []segment.Lost, err error) {
	for _, item := range items[endingAfter(items, from):] {
		if item.Summary().BaseOffset >= to || !HasLost(item) {
			continue
		}
		var more []segment.Lost
		if entry, isSegment := item.(command.SegmentEntry); isSegment {
			more, err = t.lostOf(ctx, entry)
		} else if inner, openErr := t.Open(ctx, item.(command.Reference)); openErr != nil {
			err = openErr
		} else {
			more, err = t.lost(ctx, inner, from, to)
		}
		if err != nil {
			return nil, err
		}
		found = append(found, more...)
	}
	return slices.DeleteFunc(found, func(l segment.Lost) bool { return l.EndOffset <= from || l.BaseOffset >= to }), nil
}

func (t *Tree) lostOf(ctx context.Context, entry command.SegmentEntry) ([]segment.Lost, error) {
	m := t.manifests
	if known := m.lookup(lostKey(entry.UploadID)); known != nil {
		return known.lost, nil
	}
	tail, err := segment.ReadTail(ctx, m.options.Bucket, t.Key(entry).String(), entry.ObjectBytes, entry.TailBytes)
	if err != nil {
		return nil, err
	}
	m.keep(&kept{key: lostKey(entry.UploadID), bytes: treeBytes + itemBytes*int64(len(tail.Lost)), lost: tail.Lost})
	return tail.Lost, nil
}
