package metastore

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

func (t *transition) followSource(cmd command.FollowSource) (any, error) {
	before, found := t.image.Attachment(cmd.Cluster)
	if !found || before.Revision != cmd.Revision {
		return nil, fmt.Errorf("the attachment of cluster %s has changed: %w", cmd.Cluster.Hex(), command.ErrTierMoved)
	}
	if err := t.checkFollow(&cmd); err != nil {
		return nil, err
	}
	next := *before
	next.Current, next.Checkpoint, next.CheckpointAt = cmd.Current, cmd.Checkpoint, cmd.CheckpointAt
	t.setAttachment(&next)
	for _, id := range cmd.Removed {
		t.removeAttached(cmd.Cluster, id)
	}
	for _, id := range cmd.Suspended {
		if topic, _ := t.image.TopicInfoByID(id); topic.Source == cmd.Cluster {
			t.note(t.deleteTopic(command.DeleteTopic{ID: id, Keep: true, DeletedAt: max(cmd.CheckpointAt, 1)}))
		}
	}
	for _, commits := range cmd.Commits {
		if key := append(sourceGroupKey(cmd.Cluster, commits.Group), commits.TopicID[:]...); len(commits.Offsets) == 0 {
			t.batch.Delete(state.SpaceTier, key)
		} else {
			t.batch.Set(state.SpaceTier, key, encodeSavedOffsets(commits.Offsets))
		}
	}
	for i := range cmd.Topics {
		t.setAttached(cmd.Cluster, &cmd.Topics[i])
	}
	for i := range cmd.Manifests {
		t.replaceManifest(cmd.Cluster, &cmd.Manifests[i])
	}
	for i, topic := range t.delta.TopicsCreated { // watchers must see the new topics with their manifests
		t.delta.TopicsCreated[i], _ = t.image.TopicByID(topic.ID)
	}
	return int64(t.index), nil
}

func (t *transition) checkFollow(cmd *command.FollowSource) error {
	for i := range cmd.Topics {
		topic := &cmd.Topics[i]
		if topic.Partitions < 1 || topic.Partitions > command.MaxAttachedPartitions || topic.LeaderEpoch < 0 ||
			len(topic.Origins) == 0 || slices.Contains(topic.Origins, t.image.ClusterID) {
			return fmt.Errorf("attached topic %q has invalid partitions or origins: %w", topic.Name, kafka.InvalidRequest)
		}
		all := command.NewPartition{Replicas: topic.Brokers, Directories: make([]kafka.UUID, len(topic.Brokers))}
		if err := t.checkReplicas([]command.NewPartition{all}); err != nil {
			return err
		}
	}
	for _, m := range cmd.Manifests {
		p := command.RestoredPartition{
			LeaderEpoch: m.LeaderEpoch, Tiered: true, Start: m.Start, End: m.End, Version: 1, Items: m.Items,
		}
		p.Segments, p.Bytes = totals(m.Items, command.Below{})
		if err := checkRestored(&p, command.MaxOrigins); err != nil {
			return fmt.Errorf("the manifest of %s: %w", m.Partition, err)
		}
	}
	return nil
}

// removeAttached removes the read replica's copy of a topic of the source cluster, whether it is live or suspended
// (kept as a deleted topic).
func (t *transition) removeAttached(source kafka.UUID, id kafka.TopicID) {
	if topic, _ := t.image.TopicInfoByID(id); topic.Source == source {
		t.note(t.deleteTopic(command.DeleteTopic{ID: id}))
	}
	if deleted, found := t.image.Deleted(id); found && deleted.Topic.Source == source {
		t.purgeDeleted(deleted, 0)
	}
}

// attachedReplica returns the replica assignment for a partition on a read replica: a single broker, chosen
// round-robin, and no log directory.
func attachedReplica(topic *command.AttachedTopic, partition int) command.NewPartition {
	return command.NewPartition{
		Replicas: []kafka.BrokerID{topic.Brokers[partition%len(topic.Brokers)]}, Directories: make([]kafka.UUID, 1),
	}
}

func (t *transition) setAttached(source kafka.UUID, wanted *command.AttachedTopic) {
	if deleted, found := t.image.Deleted(wanted.ID); found && deleted.Topic.Source == source {
		undo := command.UndoDeletion{ID: wanted.ID, Name: wanted.Name}
		for i := range deleted.Topic.Partitions {
			undo.Partitions = append(undo.Partitions, attachedReplica(wanted, i))
		}
		if t.undoDeletion(undo) != nil {
			return
		}
	}
	topic, found := t.image.TopicByID(wanted.ID)
	switch {
	case !found && t.checkNewTopic(wanted.Name, wanted.ID) == nil:
		topic = &image.Topic{ID: wanted.ID, Name: wanted.Name, Source: source, Configs: wanted.Configs}
		t.delta.TopicsCreated = append(t.delta.TopicsCreated, topic)
	case !found || topic.Source != source:
		return
	default:
		t.delta.ConfigsChanged = append(t.delta.ConfigsChanged, image.ConfigResource{Topic: true, Name: topic.Name})
	}
	next := topic.WithPartitions(func(partitions []*image.Partition) []*image.Partition {
		for i := len(partitions); i < int(wanted.Partitions); i++ {
			p := newPartition(new(attachedReplica(wanted, i)))
			p.Epoch, p.MinISR = max(wanted.LeaderEpoch, topic.FirstEpoch), 1
			partitions = append(partitions, p)
		}
		return partitions
	})
	next.Configs, next.Origins = settings.WithReplicaOwned(wanted.Configs, topic.Configs), wanted.Origins
	for i := len(topic.Partitions); i < len(next.Partitions); i++ {
		t.setPartition(next, i)
	}
	t.setTopic(next)
}

// replaceManifest replaces the manifest of a partition on a read replica. Objects dropped from the manifest belong to
// the source cluster, so they are not marked as garbage. The tier state's version is the command's log index, so it
// keeps increasing even if the cluster is detached and attached again.
func (t *transition) replaceManifest(source kafka.UUID, m *command.AttachedManifest) {
	tp := m.Partition
	before, found := t.image.PartitionByID(tp)
	if topic, _ := t.image.TopicInfoByID(tp.ID); !found || topic.Source != source {
		return
	}
	next := *before
	next.Epoch, next.SourceEpochs = max(before.Epoch, m.LeaderEpoch), m.Epochs
	// The log has become shorter. Bump the leader epoch, so that consumers validate their positions.
	if m.End < tierOf(before).End {
		next.Epoch = max(next.Epoch, before.Epoch+1)
	}
	if next.Epoch != before.Epoch || !slices.Equal(next.SourceEpochs, before.SourceEpochs) {
		next.PartitionEpoch++
		t.storePartition(tp, &next)
		t.image = t.image.WithChanged(tp.ID, map[int32]*image.Partition{tp.Partition: &next})
	}
	var removed []command.Item
	if before.Tier != nil {
		removed = t.items(tp)
	}
	same := 0
	for same < min(len(removed), len(m.Items)) && removed[same] == m.Items[same] {
		same++
	}
	t.setItems(tp, removed[same:], m.Items[same:])
	tier := image.TierState{Start: m.Start, End: m.End, LeaderEpoch: next.Epoch, Version: int64(t.index)}
	tier.Segments, tier.Bytes = totals(m.Items, command.Below{})
	t.storeTier(tp, tier)
}
