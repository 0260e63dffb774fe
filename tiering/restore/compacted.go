package restore

import (
	"context"
	"fmt"
	"iter"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
)

// suspect is a segment that may have been compacted beyond the restore point.
type suspect struct {
	partition    *Partition
	tree         *manifest.Tree
	entry        command.SegmentEntry
	compactedEnd int64 // 0 until its tail is read
	unreadable   bool  // the segment, or the manifest object that lists it, cannot be read
}

// findCompacted raises the CompactedEnd of partitions to the highest value in their readable segments. After a repair
// or a leader change, an older segment can be compacted further than the last. Partitions with an unreadable object are
// marked, because that may hide a compaction.
func (p *planner) findCompacted(ctx context.Context, point *backup.Point) error {
	ctx = objectstore.WithFlow(ctx, planning{})
	read := func(ctx context.Context, s suspect) (suspect, error) {
		if s.unreadable {
			return s, nil
		}
		tail, err := s.tree.ReadTail(ctx, p.bucket, s.entry)
		if err == nil {
			s.compactedEnd = tail.CompactedEnd
		} else if isUnreadable(err) {
			s.unreadable, err = true, nil
		}
		return s, err
	}
	window := limit.Window[suspect]{Items: objectstore.MaxRequests}
	for s, err := range limit.Ordered(ctx, window, p.suspects(ctx, point), read) {
		if err != nil {
			return fmt.Errorf("look for compaction after the restore point: %w", err)
		}
		s.partition.CompactedEnd = max(s.partition.CompactedEnd, s.compactedEnd)
		s.partition.compactionUnknown = s.partition.compactionUnknown || s.unreadable
	}
	return nil
}

// suspects yields the segments in the checkpoint of each compacted partition whose high watermark is beyond the restore
// point. rollForward has already read the newer ones.
func (p *planner) suspects(ctx context.Context, point *backup.Point) iter.Seq2[suspect, error] {
	return func(yield func(suspect, error) bool) {
		for i := range p.plan.Topics {
			topic := &p.plan.Topics[i]
			if cfg, err := settings.ResolveTopic(topic.Configs, p.plan.Layers().Lookup); err != nil || !cfg.CleanupCompact {
				continue
			}
			for j := range topic.Partitions {
				partition, tp := &topic.Partitions[j], kafka.TopicIDPartition{ID: topic.ID, Partition: int32(j)}
				e := point.Entry(tp)
				if e != nil && partition.Tiered && partition.Watermark.Offset > e.End && !p.scan(ctx, tp, partition, yield) {
					return
				}
			}
		}
	}
}

// scan yields a partition's segments in the checkpoint, and one suspect for each unreadable manifest object. It returns
// false if yield does.
func (p *planner) scan(ctx context.Context, tp kafka.TopicIDPartition, partition *Partition,
	yield func(suspect, error) bool,
) bool {
	yieldError := func(err error) bool {
		if isUnreadable(err) {
			return yield(suspect{partition: partition, unreadable: true}, nil)
		}
		return yield(suspect{}, err)
	}
	tree, err := p.manifests.Get(ctx, tp)
	if err != nil {
		return yieldError(err)
	}
	for item, err := range tree.Scan(ctx, partition.Start, tree.End) {
		if err != nil && !yieldError(err) {
			return false
		}
		entry, isSegment := item.(command.SegmentEntry)
		if isSegment && err == nil && !yield(suspect{partition: partition, tree: tree, entry: entry}, nil) {
			return false
		}
	}
	return true
}
