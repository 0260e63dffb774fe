package manifest

import (
	"context"
	"iter"
	"sort"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/command"
)

// scanItems is how many items of each level a scan loads ahead: about 2,000 segments, or 300 KiB.
const scanItems = 32

// Scan is like Walk, but immediately loads up to scanItems sealed manifest objects per tree level in parallel, instead
// of ramping up. Use it when reading most of the range.
func (t *Tree) Scan(ctx context.Context, from, to int64) iter.Seq2[command.Item, error] {
	return func(yield func(command.Item, error) bool) { t.scan(ctx, t.items, from, to, yield) }
}

// ScanSegments is like Segments, but prefetches as Scan does. Use it when reading most of the range.
func (t *Tree) ScanSegments(ctx context.Context, from, to int64) iter.Seq2[command.SegmentEntry, error] {
	return func(yield func(command.SegmentEntry, error) bool) {
		for item, err := range t.Scan(ctx, from, to) {
			entry, isSegment := item.(command.SegmentEntry)
			if (isSegment || err != nil) && !yield(entry, err) || err != nil {
				return
			}
		}
	}
}

func (t *Tree) scan(ctx context.Context, items []command.Item, from, to int64,
	yield func(command.Item, error) bool,
) bool {
	items = items[endingAfter(items, from):]
	items = items[:sort.Search(len(items), func(i int) bool { return items[i].Summary().BaseOffset >= to })]
	references := func(yield func(command.Reference, error) bool) {
		for _, item := range items {
			if reference, sealed := item.(command.Reference); sealed && !yield(reference, nil) {
				return
			}
		}
	}
	next := 0
	// advance yields the items up to and including the next reference.
	advance := func() bool {
		for sealed := false; !sealed && next < len(items); next++ {
			_, sealed = items[next].(command.Reference)
			if !yield(items[next], nil) {
				return false
			}
		}
		return true
	}
	for inner, err := range limit.Ordered(ctx, limit.Window[command.Reference]{Items: scanItems}, references, t.Open) {
		if !advance() || err != nil && !yield(items[next-1], err) {
			return false
		}
		if err == nil && !t.scan(ctx, inner, from, to, yield) {
			return false
		}
	}
	return advance()
}
