package restore

import (
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
)

// DeletedTopic is a deleted topic that stays deleted, and can still be brought back after the restore.
type DeletedTopic struct {
	Topic    Topic
	Deletion checkpoint.DeletedTopic
}

// addDeleted plans the deleted topics of a checkpoint.
func (p *planner) addDeleted(ctx context.Context, read *checkpoint.Checkpoint) error {
	for i := range read.Deleted {
		deleted := &read.Deleted[i]
		source := deleted.Alone(read.Root)
		one := &planner{
			bucket: p.bucket, cluster: p.cluster, plan: &Plan{NextProducerID: p.plan.NextProducerID},
			uploads: deleted.Uploads,
			manifests: manifest.New(manifest.Options{
				Source: source, Bucket: p.bucket, ClusterID: p.cluster, CacheBytes: cacheBytes,
			}),
		}
		if err := one.addTopics(ctx, source.Topics); err != nil {
			return fmt.Errorf("deleted topic with id %s: %w", deleted.Topic.ID, err)
		}
		one.finish()
		p.plan.NextProducerID = one.plan.NextProducerID - producerMargin
		p.plan.Deleted = append(p.plan.Deleted, DeletedTopic{Topic: one.plan.Topics[0], Deletion: *deleted})
	}
	return nil
}

// deletedSince plans those deleted topics of a newer checkpoint that the metadata lacks, or has in an earlier state. It
// leaves out a last upload that is pending in both, because a surviving broker may still finish it.
func deletedSince(ctx context.Context, bucket objectstore.Bucket, img *image.Image, read *checkpoint.Checkpoint) (
	[]DeletedTopic, error,
) {
	newer := &checkpoint.Checkpoint{Root: read.Root}
	for _, deleted := range read.Deleted {
		_, exists := img.TopicByID(deleted.Topic.ID)
		known, found := img.Deleted(deleted.Topic.ID)
		pending := slices.ContainsFunc(deleted.Uploads, func(upload image.LastUpload) bool { return !upload.Done })
		if !exists && (!found || known.DeletedAt != deleted.DeletedAt || known.Pending() && !pending) {
			newer.Deleted = append(newer.Deleted, deleted)
		}
	}
	p := &planner{bucket: bucket, cluster: img.ClusterID, plan: &Plan{}}
	err := p.addDeleted(ctx, newer)
	return p.plan.Deleted, err
}

// isDeleted reports whether the planner is that of a deleted topic.
func (p *planner) isDeleted() bool { return len(p.uploads) > 0 }

// isDone reports whether the last upload of a deleted partition is done. Objects beyond its end are then those of a
// replica that came too late.
func isDone(uploads []image.LastUpload, partition int32) bool {
	return int(partition) < len(uploads) && uploads[partition].Done
}
