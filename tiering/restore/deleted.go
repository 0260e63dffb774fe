package restore

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// DeletedTopic is a topic that is restored in its deleted state, so that the deletion can still be undone after the
// restore.
type DeletedTopic struct {
	Topic    Topic
	Deletion checkpoint.DeletedTopic
}

// addDeleted plans the deleted topics of a checkpoint, and limits how many partitions are planned concurrently.
func (p *planner) addDeleted(ctx context.Context, read *checkpoint.Checkpoint) error {
	window := limit.Window[checkpoint.DeletedTopic]{
		Items: objectstore.MaxRequests, Bytes: objectstore.MaxRequests,
		Size: func(deleted checkpoint.DeletedTopic) int64 { return int64(len(deleted.Topic.Partitions)) },
	}
	next := 0
	for one, err := range limit.Ordered(ctx, window, limit.Each(read.Deleted),
		func(ctx context.Context, deleted checkpoint.DeletedTopic) (*planner, error) {
			source := deleted.Alone(read.Root)
			one := &planner{
				bucket: p.bucket, cluster: p.cluster, plan: &Plan{}, uploads: deleted.Uploads, fences: p.fences,
				resumes: p.resumes, manifests: manifest.New(manifest.Options{
					Source: source, Bucket: p.bucket, ClusterID: p.cluster, CacheBytes: cacheBytes,
				}),
			}
			return one, one.addTopics(ctx, source.Topics)
		}) {
		deleted := &read.Deleted[next]
		next++
		if err != nil {
			return fmt.Errorf("deleted topic with id %s: %w", deleted.Topic.ID, err)
		}
		one.plan.NextProducerID = p.plan.NextProducerID
		one.finish()
		p.plan.NextProducerID = one.plan.NextProducerID - image.ProducerIDMargin
		p.plan.Deleted = append(p.plan.Deleted, DeletedTopic{Topic: one.plan.Topics[0], Deletion: *deleted})
	}
	return nil
}

// deletedSince plans the deleted topics of a checkpoint that is newer than img. It includes a topic only if img lacks
// that deletion, or if the upload of its remaining records has advanced since img.
func deletedSince(ctx context.Context, bucket objectstore.Bucket, img *image.Image, read *checkpoint.Checkpoint,
	fences map[kafka.TopicIDPartition]kafka.LeaderEpoch,
) ([]DeletedTopic, error) {
	newer := &checkpoint.Checkpoint{Root: read.Root}
	for _, deleted := range read.Deleted {
		known, found := img.Deleted(deleted.Topic.ID)
		if !found || known.DeletedAt != deleted.DeletedAt || uploadedSince(known, &deleted) {
			newer.Deleted = append(newer.Deleted, deleted)
		}
	}
	p := &planner{bucket: bucket, cluster: img.ClusterID, plan: &Plan{}, fences: fences, resumes: true}
	err := p.addDeleted(ctx, newer)
	return p.plan.Deleted, err
}

// uploadedSince reports whether the checkpoint (newer) shows more progress in uploading a deleted topic's remaining
// records than the surviving node's metadata (known).
func uploadedSince(known *image.DeletedTopic, newer *checkpoint.DeletedTopic) bool {
	for i := range min(len(known.Uploads), len(newer.Topic.Partitions)) {
		advanced := newer.Topic.Partitions[i].End > known.Topic.Partitions[i].Tier.End
		if !known.Uploads[i].Done && (advanced || isDone(newer.Uploads, int32(i))) {
			return true
		}
	}
	return false
}

// neededTail is like lastTail, but usually returns nil for a deleted topic, which gets no local log and whose objects
// may be archived or moved until an undo. For a deleted topic it reads the segment tail only if the upload of the
// remaining records will resume, in order to compare leader epochs.
func (p *planner) neededTail(ctx context.Context, topic *Topic, tp kafka.TopicIDPartition, to *Partition) (
	*segment.Tail, error,
) {
	if p.isDeleted() && (!p.resumes || isDone(p.uploads, tp.Partition)) {
		return nil, nil
	}
	return p.lastTail(ctx, topic, tp, to)
}

// isDeleted reports whether this planner is planning a deleted topic.
func (p *planner) isDeleted() bool { return len(p.uploads) > 0 }

// isDone reports whether the final upload of a deleted partition has ended. If so, any objects beyond its remote end
// come from a replica that uploaded too late.
func isDone(uploads []image.LastUpload, partition int32) bool {
	return int(partition) < len(uploads) && uploads[partition].Done
}
