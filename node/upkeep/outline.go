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

// outline is a cached summary of one manifest object in the bucket, as up to three ranges: its hidden segments, its
// first visible segment, and the rest. That is enough for retention to decide whether to delete anything. The manifest
// objects of thousands of partitions are too large to keep in memory, so every retention run would otherwise read them
// again.
type outline struct {
	of     outlined
	ranges []command.Summary
}

// outlined holds the inputs from which an outline was computed. A cached outline is valid as long as they are
// unchanged.
type outlined struct {
	reference           kafka.UUID
	start, visibleStart int64 // the log start and first visible offset, clamped to the manifest object
}

// outlineKey is the cache key of an outline. A partition has at most two: one for its oldest manifest object, and one
// for a later object.
type outlineKey struct {
	partition kafka.TopicIDPartition
	oldest    bool
}

type outlines struct {
	mu    sync.Mutex // guards known; no other lock is taken while it is held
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

// keepOnly drops the cached outlines of every partition that is not in the given set.
func (o *outlines) keepOnly(partitions map[kafka.TopicIDPartition]bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.known, func(key outlineKey, _ outline) bool { return !partitions[key.partition] })
}

// remoteLog presents one version of a partition's manifest as retention segments.
type remoteLog struct {
	manifest.Overview
	id        kafka.TopicIDPartition
	manifests *manifest.Manifests
	outlines  *outlines
}

// tree returns the partition's full manifest, or retention.ErrUnknown if its version differs from that of r.Overview.
func (r remoteLog) tree(ctx context.Context) (*manifest.Tree, error) {
	tree, err := r.manifests.Get(ctx, r.id)
	if err == nil && tree.Version < r.Tier.Version { // the cached manifest is older than the overview; reload it
		r.manifests.Forget(r.id)
		tree, err = r.manifests.Get(ctx, r.id)
	}
	if err == nil && tree.Version != r.Tier.Version {
		return nil, retention.ErrUnknown
	}
	return tree, err
}

// segments converts summaries of manifest ranges to retention segments, whose details are loaded on demand. It reads
// the manifest itself only if the log starts inside a manifest object whose outline is not cached.
func (r remoteLog) segments(ctx context.Context, ranges []command.Summary) (all []retention.Segment, err error) {
	all = make([]retention.Segment, 0, len(ranges))
	for _, s := range ranges {
		switch {
		case s.EndOffset <= r.Tier.Start:
		case s.Level == 0:
			all = append(all, summarized(s))
		case s.Level == manifest.LevelRun:
			all = append(all, withParts(s, func() ([]retention.Segment, error) { return r.run(ctx, s) }))
		case s.BaseOffset < r.Tier.Start: // its summary includes deleted segments
			if all, err = r.outline(ctx, s); err != nil {
				return nil, err
			}
		default:
			all = append(all, withParts(s, func() ([]retention.Segment, error) { return r.outline(ctx, s) }))
		}
	}
	return all, nil
}

// run expands a manifest.LevelRun summary, which combines consecutive top-level manifest items, into retention segments
// for those items.
func (r remoteLog) run(ctx context.Context, run command.Summary) ([]retention.Segment, error) {
	tree, err := r.tree(ctx)
	if err != nil {
		return nil, err
	}
	items, err := tree.Between(ctx, run.BaseOffset, run.EndOffset)
	if err != nil {
		return nil, err
	}
	ranges := make([]command.Summary, len(items))
	for i, item := range items {
		ranges[i] = item.Summary()
	}
	return r.segments(ctx, ranges)
}

func (r remoteLog) outline(ctx context.Context, reference command.Summary) (parts []retention.Segment, err error) {
	start := max(r.Tier.Start, reference.BaseOffset)
	of := outlined{reference.UploadID, start, min(max(r.Tier.VisibleStart(), start), reference.EndOffset)}
	key := outlineKey{r.id, reference.BaseOffset <= r.Tier.Start}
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
	tree, err := r.tree(ctx)
	if err != nil {
		return outline{}, err
	}
	first, _, err := tree.Find(ctx, min(of.visibleStart, end-1))
	if err != nil {
		return outline{}, err
	}
	read := outline{of: of}
	bounds := []int64{of.start, first.BaseOffset, first.EndOffset, end}
	for i, to := range bounds[1:] {
		items, err := tree.Between(ctx, bounds[i], to)
		if err != nil {
			return outline{}, err
		}
		if len(items) > 0 {
			read.ranges = append(read.ranges, command.Summarize(items))
		}
	}
	return read, nil
}

// part converts the summary of a manifest range to a retention segment. If the range covers several segments, they are
// read from the manifest on demand.
func (r remoteLog) part(ctx context.Context, s command.Summary) retention.Segment {
	if s.Segments <= 1 {
		return summarized(s)
	}
	return withParts(s, func() (parts []retention.Segment, err error) {
		tree, err := r.tree(ctx)
		if err != nil {
			return nil, err
		}
		items, err := tree.Between(ctx, s.BaseOffset, s.EndOffset)
		// If the range is a single reference to a manifest object, descend into it. It would otherwise expand to itself
		// forever.
		for err == nil && len(items) == 1 && items[0].Summary().Level > 0 {
			items, err = tree.Open(ctx, items[0].(command.Reference))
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
	if s.MinTimestamp < 0 { // some segments have no timestamps, so only their append times give their age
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
