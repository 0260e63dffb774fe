package bulk

import (
	"context"
	"iter"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
)

// withTails yields the objects of the given ranges in order, and prefetches the segment.Tail of each large object. It
// looks ahead by twice memoryBytes of data, and by at least one object. An error is yielded with the affected object.
func (r *Reader) withTails(ctx context.Context, ranges []Range) iter.Seq2[object, error] {
	window := limit.Window[object]{Items: r.concurrency, Bytes: 2 * r.memoryBytes, Size: func(o object) int64 {
		return min(o.entry.DataBytes, r.memoryBytes)
	}}
	objects := func(yield func(object, error) bool) {
		for o, err := range r.objects(ctx, ranges) {
			o.err = err
			if !yield(o, nil) {
				return
			}
		}
	}
	return limit.Ordered(ctx, window, objects, func(ctx context.Context, o object) (object, error) {
		if o.err == nil && !r.small(o) {
			o.tail, o.err = r.readTail(ctx, o.key, o.entry)
		}
		return o, o.err
	})
}

// objects is like objectsOf, but takes several ranges and reads the leaves of their manifests in parallel.
func (r *Reader) objects(ctx context.Context, ranges []Range) iter.Seq2[object, error] {
	list := func(ctx context.Context, part Range) (objects []object, _ error) {
		for o, err := range r.objectsOf(ctx, part) {
			objects = append(objects, o)
			if err != nil {
				return objects, err // the error belongs to the last object
			}
		}
		return objects, nil
	}
	return func(yield func(object, error) bool) {
		for objects, err := range limit.Ordered(ctx, limit.Window[Range]{Items: r.concurrency}, r.parts(ctx, ranges), list) {
			for i, o := range objects {
				if i == len(objects)-1 {
					o.err = err
				}
				if !yield(o, o.err) || o.err != nil {
					return
				}
			}
		}
	}
}

// parts divides ranges into subranges that each need at most one manifest leaf. Where a manifest cannot be read, the
// range is left undivided, and the error surfaces when its objects are listed.
func (r *Reader) parts(ctx context.Context, ranges []Range) iter.Seq2[Range, error] {
	return func(yield func(Range, error) bool) {
		for _, rest := range ranges {
			tree, err := r.manifests.Get(ctx, kafka.TopicIDPartition{ID: r.snapshot.TopicID, Partition: rest.Partition})
			if err == nil {
				rest.From = max(rest.From, tree.Start)
				if !cutAtLeaves(ctx, tree, tree.Items(), &rest, yield) {
					return
				}
			}
			if !yield(rest, nil) {
				return
			}
		}
	}
}

func cutAtLeaves(ctx context.Context, tree *manifest.Tree, items []command.Item, rest *Range,
	yield func(Range, error) bool,
) bool {
	for _, item := range items {
		reference, sealed := item.(command.Reference)
		switch {
		case !sealed || reference.EndOffset <= rest.From || reference.BaseOffset >= rest.To:
		case reference.Level > 1:
			if inner, err := tree.Open(ctx, reference); err == nil && !cutAtLeaves(ctx, tree, inner, rest, yield) {
				return false
			}
		case reference.EndOffset < rest.To:
			if !yield(Range{rest.Partition, rest.From, reference.EndOffset}, nil) {
				return false
			}
			rest.From = reference.EndOffset
		}
	}
	return true
}
