package restore

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// findCompacted reads the tails of all segments of each compacted partition whose high watermark in the checkpoint is
// beyond the restore point. After a repair or a leader change, an older segment can be compacted further than the last.
func (p *planner) findCompacted(ctx context.Context, point *backup.Point) error {
	group, ctx := errgroup.WithContext(objectstore.WithFlow(ctx, planning{}))
	group.SetLimit(objectstore.MaxRequests)
	for i := range p.plan.Topics {
		topic := &p.plan.Topics[i]
		if cfg, err := settings.ResolveTopic(topic.Configs, p.plan.Layers().Lookup); err != nil || !cfg.CleanupCompact {
			continue
		}
		for j := range topic.Partitions {
			tp := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(j)}
			if e := point.Entry(tp); e != nil && topic.Partitions[j].Watermark.Offset > e.End {
				group.Go(func() error { return p.readCompactedEnd(ctx, topic, tp) })
			}
		}
	}
	return group.Wait()
}

// readCompactedEnd raises a partition's CompactedEnd to the highest value in its readable segments.
func (p *planner) readCompactedEnd(ctx context.Context, topic *Topic, tp kafka.TopicIDPartition) error {
	partition := &topic.Partitions[tp.Partition]
	for _, item := range partition.Items {
		entries, err := p.entries(ctx, tp, item)
		if err != nil && !manifest.IsDamaged(err) {
			return fmt.Errorf("partition %d of topic %s: %w", tp.Partition, topic.Name, err)
		}
		for _, entry := range entries {
			key := segment.KeyOf(topic.Origins[entry.Origin()], tp, entry).String()
			switch tail, err := segment.ReadTail(ctx, p.bucket, key, entry.ObjectBytes, entry.TailBytes); {
			case err == nil:
				partition.CompactedEnd = max(partition.CompactedEnd, tail.CompactedEnd)
			case !isDamage(err) && !errors.Is(err, objectstore.ErrArchived):
				return fmt.Errorf("partition %d of topic %s: %w", tp.Partition, topic.Name, err)
			}
		}
	}
	return nil
}
