package restore

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// DeletedTopic is a deleted topic that stays deleted, and can still be brought back after the restore.
type DeletedTopic struct {
	Topic    Topic
	Deletion checkpoint.DeletedTopic
}

// addDeleted plans the deleted topics of a checkpoint, with a limit on their partitions at a time.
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
		if next++; err != nil {
			return fmt.Errorf("deleted topic with id %s: %w", deleted.Topic.ID, err)
		}
		one.plan.NextProducerID = p.plan.NextProducerID
		one.finish()
		p.plan.NextProducerID = one.plan.NextProducerID - image.ProducerIDMargin
		p.plan.Deleted = append(p.plan.Deleted, DeletedTopic{Topic: one.plan.Topics[0], Deletion: *deleted})
	}
	return nil
}

// deletedSince plans those deleted topics of a newer checkpoint that the metadata does not have in that state.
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

// uploadedSince reports whether a pending last upload has made progress in a checkpoint of the same deletion.
func uploadedSince(known *image.DeletedTopic, newer *checkpoint.DeletedTopic) bool {
	for i := range min(len(known.Uploads), len(newer.Topic.Partitions)) {
		advanced := newer.Topic.Partitions[i].End > known.Topic.Partitions[i].Tier.End
		if !known.Uploads[i].Done && (advanced || isDone(newer.Uploads, int32(i))) {
			return true
		}
	}
	return false
}

// neededTail is lastTail, except for a deleted topic: it gets no log, and its objects may be archived or moved until an
// undo. Only a last upload that resumes needs the tail, to compare the leader epochs, and it can do without.
func (p *planner) neededTail(ctx context.Context, topic *Topic, tp kafka.TopicIDPartition, to *Partition) (
	*segment.Tail, error,
) {
	if p.isDeleted() && (!p.resumes || isDone(p.uploads, tp.Partition)) {
		return nil, nil
	}
	tail, err := p.lastTail(ctx, topic, tp, to)
	if p.isDeleted() && (errors.Is(err, objectstore.ErrArchived) || isDamage(err)) {
		return nil, nil
	}
	return tail, err
}

// isDeleted reports whether the planner is that of a deleted topic.
func (p *planner) isDeleted() bool { return len(p.uploads) > 0 }

// isDone reports whether the last upload of a deleted partition is done. Objects beyond its end are then those of a
// replica that came too late.
func isDone(uploads []image.LastUpload, partition int32) bool {
	return int(partition) < len(uploads) && uploads[partition].Done
}
