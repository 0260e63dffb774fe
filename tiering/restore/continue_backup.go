package restore

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// PlanConversions returns a plan for turning the newest restore point's records between the remote end and the last
// stable offset into remote segments. It also raises c's leader epochs to the restore point's, and updates c.Outdated.
// It returns nil if another cluster has taken over, or no restore point is readable.
func (c *Continued) PlanConversions(ctx context.Context, bucket objectstore.Bucket, survivor *image.Image,
	lost []kafka.BrokerID,
) (*Plan, error) {
	plan := &Plan{Cluster: survivor.ClusterID, Checkpoint: c.root}
	if claims, err := checkpoint.Claims(ctx, bucket, plan.Cluster); err != nil || len(claims) > 0 {
		return nil, err // another cluster has taken over this cluster's objects
	}
	choice, err := backup.Location{Bucket: bucket, Cluster: plan.Cluster}.Choose(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the newest restore point: %w", err)
	}
	c.Damaged = append(c.Damaged, choice.Damaged...)
	if choice.Point == nil {
		return nil, nil
	}
	plan.Backup = &Backup{Point: choice.Point}
	c.Outdated = c.Outdated || choice.Point.Index > survivor.Index // for example, the survivor has left an ISR
	lowest := fences(survivor, lost)
	for i := range c.Topics {
		topic := &c.Topics[i]
		known, _ := survivor.TopicInfoByID(topic.ID)
		for j := range topic.Partitions {
			p, e := &topic.Partitions[j], choice.Point.Entry(kafka.TopicIDPartition{ID: topic.ID, Partition: int32(j)})
			if e == nil || e.Kind != backup.Records {
				continue
			}
			c.Outdated = c.Outdated || e.LeaderEpoch > p.LeaderEpoch
			p.LeaderEpoch = max(p.LeaderEpoch, e.LeaderEpoch)
			if from, adds := p.continuesWith(e, max(lowest[e.Partition], known.FirstEpoch)); adds {
				plan.Backup.Conversions = append(plan.Backup.Conversions, Conversion{
					Topic: topic, Entry: e, RemoteEnd: p.End, From: from, StableOnly: true,
				})
			}
		}
	}
	return plan, nil
}

// continuesWith reports whether, and from which offset, a backup entry adds stable records to the remote segments. It
// rejects an entry whose leader epoch is below lowest or predates an earlier recovery, because its records may have
// been truncated since.
func (p *Partition) continuesWith(e *backup.Entry, lowest kafka.LeaderEpoch) (from int64, adds bool) {
	epoch := e.LeaderEpoch
	if e.Problem != "" {
		epoch = e.EndEpoch
	}
	from = max(p.End, e.From)
	return from, p.Tiered && epoch >= lowest && !epochs.FollowsRestore(epoch, p.LeaderEpoch) &&
		from < min(e.Stable, e.End) && (from == p.End || from <= e.Start)
}
