package upkeep

import (
	"context"
	"iter"
	"maps"
	"sync"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/retention"
	"github.com/firnlog/firn/tiering/manifest"
)

// outline sums up a sealed part of a manifest in up to three ranges: its hidden segments, its first visible segment,
// and the rest. That shows retention whether anything is due. The parts themselves are too large to stay in memory for
// thousands of partitions, so each run would read them from the bucket again.
type outline struct {
	of     outlined
	ranges []command.Summary
}

// outlined is all that an outline depends on.
type outlined struct {
	reference         kafka.UUID
	start, shownStart int64 // within the reference
}

// outlineKey gives each partition two outlines: one for its oldest part, and one for a later part.
type outlineKey struct {
	partition kafka.TopicIDPartition
	oldest    bool
}

type outlines struct {
	mu    sync.Mutex // guards the field below; a leaf
	known map[outlineKey]outline
}

func (o *outlines) get(key outlineKey) outline {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.known[key]
}

func (o *outlines) put(key outlineKey, value outline) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.known == nil {
		o.known = map[outlineKey]outline{}
	}
	o.known[key] = value
}

// keepOnly forgets the outlines of all other partitions.
func (o *outlines) keepOnly(partitions map[kafka.TopicIDPartition]bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.known, func(key outlineKey, _ outline) bool { return !partitions[key.partition] })
}

// remoteLog shows retention one version of a partition's manifest.
type remoteLog struct {
	id       kafka.TopicIDPartition
	tree     *manifest.Tree
	outlines *outlines
}

// segments returns the remote part of the log. It reads the bucket only if the log starts inside a sealed part, and a
// start offset has moved.
func (r remoteLog) segments(ctx context.Context) (all []retention.Segment, err error) {
	for _, item := range r.tree.Items() {
		s := item.Summary()
		reference, sealed := item.(command.Reference)
		switch {
		case s.EndOffset <= r.tree.Start:
		case !sealed:
			all = append(all, summarized(s))
		case s.BaseOffset < r.tree.Start: // its summary includes deleted segments
			if all, err = r.outline(ctx, reference); err != nil {
				return nil, err
			}
		default:
			all = append(all, withParts(s, func() ([]retention.Segment, error) { return r.outline(ctx, reference) }))
		}
	}
	return all, nil
}

func (r remoteLog) outline(ctx context.Context, reference command.Reference) (parts []retention.Segment, err error) {
	start := max(r.tree.Start, reference.BaseOffset)
	of := outlined{reference.UploadID, start, min(max(r.tree.ShownStart, start), reference.EndOffset)}
	key := outlineKey{r.id, reference.BaseOffset <= r.tree.Start}
	known := r.outlines.get(key)
	if known.of != of {
		if known, err = r.readOutline(ctx, of, reference.EndOffset); err != nil {
			return nil, err
		}
		r.outlines.put(key, known)
	}
	for _, s := range known.ranges {
		parts = append(parts, r.part(ctx, s))
	}
	return parts, nil
}

func (r remoteLog) readOutline(ctx context.Context, of outlined, end int64) (outline, error) {
	first, _, err := r.tree.Find(ctx, min(of.shownStart, end-1))
	if err != nil {
		return outline{}, err
	}
	read := outline{of: of}
	bounds := []int64{of.start, first.BaseOffset, first.EndOffset, end}
	for i, to := range bounds[1:] {
		items, err := r.tree.Between(ctx, bounds[i], to)
		if err != nil {
			return outline{}, err
		}
		if len(items) > 0 {
			read.ranges = append(read.ranges, command.Summarize(items))
		}
	}
	return read, nil
}

// part returns a range of segments that is listed on demand.
func (r remoteLog) part(ctx context.Context, s command.Summary) retention.Segment {
	if s.Segments <= 1 {
		return summarized(s)
	}
	return withParts(s, func() (parts []retention.Segment, err error) {
		items, err := r.tree.Between(ctx, s.BaseOffset, s.EndOffset)
		for err == nil && len(items) == 1 && items[0].Summary().Level > 0 { // it would list only itself
			items, err = r.tree.Open(ctx, items[0].(command.Reference))
		}
		for _, item := range items {
			parts = append(parts, r.part(ctx, item.Summary()))
		}
		return parts, err
	})
}

func summarized(s command.Summary) retention.Segment {
	return retention.Segment{
		BaseOffset: s.BaseOffset, EndOffset: s.EndOffset, Bytes: s.DataBytes, Segments: s.Segments,
		MaxTimestamp: s.MaxTimestamp, LastAppendedAt: s.LastAppendedAt,
	}
}

func withParts(s command.Summary, list func() ([]retention.Segment, error)) retention.Segment {
	whole := summarized(s)
	if s.MinTimestamp < 0 { // some have no timestamps: then only their append times tell how old they are
		whole.MaxTimestamp = -1
	}
	whole.Oldest = min(s.MinTimestamp, s.FirstAppendedAt)
	whole.Parts = func() iter.Seq2[retention.Segment, error] {
		return func(yield func(retention.Segment, error) bool) {
			parts, err := list()
			if err != nil {
				yield(retention.Segment{}, err)
				return
			}
			for _, part := range parts {
				if !yield(part, nil) {
					return
				}
			}
		}
	}
	return whole
}
