package restore

import (
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/node/base"
	plan "github.com/firnlog/firn/tiering/restore"
)

// restoreDeleted recreates each deleted topic without logs and deletes it again, so that the deletion can still be
// undone. It runs before the live topics, which may have the same names, are restored. The undo period restarts,
// because the elapsed time is unknown.
func (r *restoration) restoreDeleted(ctx context.Context, b *base.Base) error {
	for i := range r.plan.Deleted {
		deleted := &r.plan.Deleted[i]
		if err := r.restoreOneDeleted(ctx, b, deleted); err != nil {
			return fmt.Errorf("restore the deleted topic %s: %w", deleted.Topic.Name, err)
		}
	}
	return nil
}

func (r *restoration) restoreOneDeleted(ctx context.Context, b *base.Base, deleted *plan.DeletedTopic) error {
	topic, deletion := &deleted.Topic, &deleted.Deletion
	directory := b.ServingDirectories()[0]
	for first := 0; first < len(topic.Partitions); first += maxRestored {
		part := command.RestoredTopic{
			ID: topic.ID, Name: topic.Name, Configs: topic.Configs, First: int32(first),
			Origins: append(slices.Clone(topic.Origins), r.cluster), ReplicationFactor: wantedReplicas(topic),
		}
		for i := first; i < min(first+maxRestored, len(topic.Partitions)); i++ {
			part.Partitions = append(part.Partitions, restoredPartition(b.Config.NodeID, directory, &topic.Partitions[i]))
		}
		if err := restoreTopics(ctx, b, part); err != nil {
			return err
		}
	}
	if err := r.restoreTopicLink(ctx, b, topic); err != nil {
		return err
	}
	commands := []command.Command{command.DeleteTopic{
		ID: topic.ID, ElapsedMs: b.Meta.ElapsedMs(), Keep: deletion.Kept, DeletedAt: deletion.DeletedAt,
		MinWaitMs: deletion.WaitMs, MaxWaitMs: deletion.WaitMs,
	}}
	for i, upload := range deletion.Uploads {
		commands = append(commands, command.CommitLastUpload{
			Partition: kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}, ElapsedMs: b.Meta.ElapsedMs(),
			Done: true, Unsure: upload.Unsure || !upload.Done, Aborted: upload.Aborted,
		})
	}
	for _, cmd := range command.SplitSaveOffsets(topic.ID, deletion.Groups) {
		commands = append(commands, cmd)
	}
	for _, cmd := range commands {
		if _, err := b.Meta.Propose(ctx, cmd); err != nil {
			return err
		}
	}
	return nil
}

// recoverDeleted updates the surviving node's deleted topics from the checkpoint. It drops those whose deletion has
// become permanent, and stores the state of those that can still be undeleted.
func recoverDeleted(left *metastore.Recovery, found *plan.Continued, lost []kafka.BrokerID) error {
	for _, id := range found.Dropped {
		if err := left.DropDeleted(id); err != nil {
			return err
		}
	}
	for i := range found.Deleted {
		topic, deletion := &found.Deleted[i].Topic, &found.Deleted[i].Deletion
		uploads := make([]metastore.FoundUpload, min(len(deletion.Uploads), len(topic.Partitions)))
		for j := range uploads {
			p := &topic.Partitions[j]
			uploads[j] = metastore.FoundUpload{
				LastUpload: deletion.Uploads[j], EndEpoch: p.EndEpoch, Undo: command.Undo(p.LocalUndo),
			}
		}
		err := left.SetDeleted(foundTopic(topic), command.DeleteTopic{
			Keep: deletion.Kept, DeletedAt: deletion.DeletedAt, MinWaitMs: deletion.WaitMs, MaxWaitMs: deletion.WaitMs,
		}, uploads, deletion.Groups, lost)
		if err != nil {
			return err
		}
	}
	return nil
}
