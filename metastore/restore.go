package metastore

import (
	"fmt"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

func (t *transition) restoreTopics(cmd command.RestoreTopics) []command.TopicResult {
	results := make([]command.TopicResult, len(cmd.Topics))
	for i := range cmd.Topics {
		topic := &cmd.Topics[i]
		results[i] = command.TopicResult{ID: topic.ID, Name: topic.Name, Err: t.restoreTopic(topic)}
	}
	return results
}

func (t *transition) restoreTopic(restored *command.RestoredTopic) error {
	topic, err := t.restoredTopic(restored)
	if err != nil {
		return err
	}
	if len(restored.Partitions) == 0 {
		return fmt.Errorf("topic %q requires at least one partition: %w", restored.Name, kafka.InvalidPartitions)
	}
	for i := range restored.Partitions {
		p := &restored.Partitions[i]
		err := t.checkReplicas([]command.NewPartition{{Replicas: p.Replicas, Directories: p.Directories}})
		if err == nil {
			err = checkRestored(t.asListed(p), len(topic.Origins))
		}
		if err != nil {
			return fmt.Errorf("partition %d of topic %q: %w", int(restored.First)+i, restored.Name, err)
		}
	}
	if deleted, found := t.image.Deleted(restored.ID); found {
		t.purgeDeleted(deleted, 0) // the restored topic replaces the deleted one
	}
	next := topic.WithPartitions(func(partitions []*image.Partition) []*image.Partition {
		for i := range restored.Partitions {
			partitions = append(partitions, t.restoredPartition(&restored.Partitions[i]))
		}
		return partitions
	})
	for i := range restored.Partitions {
		p, number := &restored.Partitions[i], int(restored.First)+i
		items := p.Items
		if t.isEmptied(p) {
			for _, item := range items {
				t.discard(kafka.TopicIDPartition{ID: next.ID, Partition: int32(number)}, expired(item), t.image.ElapsedMs)
			}
			items = nil
		}
		t.setRestored(next, number, items)
	}
	t.setTopic(next)
	if restored.First == 0 {
		// Remove the deletion marker, which exists if the topic was deleted but its objects were kept.
		t.batch.Delete(state.SpaceTier, topicKey(keyDeletedTopic, next.ID))
		t.delta.TopicsCreated = append(t.delta.TopicsCreated, next)
	}
	return nil
}

// restoredTopic validates restored and returns the topic to add its partitions to: a new one, or the existing one if
// restored continues an earlier command.
func (t *transition) restoredTopic(restored *command.RestoredTopic) (*image.Topic, error) {
	if restored.First != 0 {
		topic, found := t.image.TopicByID(restored.ID)
		if !found {
			return nil, fmt.Errorf("topic %s: %w", restored.ID, kafka.UnknownTopicID)
		}
		if topic.Name != restored.Name || int(restored.First) != len(topic.Partitions) {
			return nil, fmt.Errorf("topic %q has %d partitions instead of %d, or is not named %q: %w",
				topic.Name, len(topic.Partitions), restored.First, restored.Name, kafka.InvalidPartitions)
		}
		return topic, nil
	}
	check := t.checkNewTopic
	if t.isKept(restored.ID) { // restoring a deleted topic whose objects were kept
		check = func(name string, _ kafka.TopicID) error { return t.image.CheckNewTopicName(name) }
	}
	if err := check(restored.Name, restored.ID); err != nil {
		return nil, err
	}
	if err := checkReplicationFactor(restored.ReplicationFactor); err != nil {
		return nil, err
	}
	if n := len(restored.Origins); n == 0 || n > command.MaxOrigins || restored.Origins[n-1] != t.image.ClusterID {
		return nil, fmt.Errorf("the %d origins of topic %q do not end with this cluster: %w", n, restored.Name,
			kafka.InvalidRequest)
	}
	return &image.Topic{
		ID: restored.ID, Name: restored.Name, Internal: restored.Internal, Configs: restored.Configs,
		Origins: restored.Origins, ReplicationFactor: restored.ReplicationFactor,
	}, nil
}

// isEmptied reports whether a restored partition is empty, and lists only segments that were removed from it.
func (t *transition) isEmptied(p *command.RestoredPartition) bool {
	return t.image.Supports(feature.RemovalsInPoints) && p.Tiered && p.Start == p.End && p.Segments == 0 &&
		p.Bytes == 0 && len(p.Items) > 0 && p.Items[len(p.Items)-1].Summary().EndOffset <= p.Start
}

// asListed returns p or, if p is emptied, the partition that its removed segments would form.
func (t *transition) asListed(p *command.RestoredPartition) *command.RestoredPartition {
	if !t.isEmptied(p) {
		return p
	}
	before := *p
	before.Start, before.End = p.Items[0].Summary().BaseOffset, p.Items[len(p.Items)-1].Summary().EndOffset
	before.Segments, before.Bytes = totals(p.Items, command.Below{})
	return &before
}

// checkRestored checks that a restored partition's manifest items are valid and contiguous, and match its offsets and
// totals. origins is the number of the topic's origins.
func checkRestored(p *command.RestoredPartition, origins int) error {
	if p.LeaderEpoch < 0 {
		return fmt.Errorf("invalid leader epoch %d: %w", p.LeaderEpoch, kafka.InvalidRequest)
	}
	if !p.Tiered {
		return nil
	}
	end := p.Start
	for i, item := range p.Items {
		if err := item.Validate(); err != nil {
			return err
		}
		s := item.Summary()
		if i == 0 && (s.BaseOffset > p.Start || s.EndOffset <= p.Start) || i > 0 && s.BaseOffset != end ||
			s.Origin() >= origins {
			return fmt.Errorf("item [%d, %d) of origin %d does not follow offset %d: %w",
				s.BaseOffset, s.EndOffset, s.Origin(), end, kafka.InvalidRequest)
		}
		end = s.EndOffset
	}
	tier := image.TierState{Segments: p.Segments, Bytes: p.Bytes}
	if p.Start < 0 || end != p.End || p.Version < 1 || len(p.Items) == 0 && p.Segments != 0 {
		return fmt.Errorf("%d items up to offset %d do not match the range [%d, %d) at version %d: %w",
			len(p.Items), end, p.Start, p.End, p.Version, kafka.InvalidRequest)
	}
	if len(p.Items) == 0 {
		return nil
	}
	if segments, bytes := totals(p.Items, command.Below{}); segments == p.Segments && bytes != p.Bytes {
		return fmt.Errorf("%d segments have %d bytes, not %d: %w", segments, bytes, p.Bytes, kafka.InvalidRequest)
	}
	hidden := belowStart(p.Items, tier)
	if hidden.Segments == 0 {
		hidden.Reference = referenceAt(p.Items, p.Start).UploadID
	}
	return checkBelow(p.Items, p.Start, hidden)
}

func (t *transition) restoredPartition(p *command.RestoredPartition) *image.Partition {
	partition := newPartition(&command.NewPartition{Replicas: p.Replicas, Directories: p.Directories})
	partition.Epoch, partition.Tier = p.LeaderEpoch, t.restoredTier(p)
	return partition
}

func (t *transition) restoredTier(p *command.RestoredPartition) *image.TierState {
	tier := image.TierState{LeaderEpoch: p.LeaderEpoch, Version: 1}
	if p.Tiered {
		tier.Start, tier.End, tier.Version, tier.Bytes, tier.Segments = p.Start, p.End, p.Version, p.Bytes, p.Segments
		tier.Undo = t.restoredUndo(p, p.End)
	}
	if tier = t.withCeiling(tier, p.Ceiling); !p.Tiered && tier.Ceiling == 0 {
		return nil
	}
	return &tier
}

// setRestored writes a restored partition to the batch, with its tier state and manifest items.
func (t *transition) setRestored(topic *image.Topic, partition int, items []command.Item) {
	t.setPartition(topic, partition)
	tier := topic.Partitions[partition].Tier
	if tier == nil {
		return
	}
	tp := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(partition)}
	t.batch.Set(state.SpaceTier, partitionKey(keyTier, tp), encodeTier(tier))
	t.setItems(tp, nil, items)
	t.delta.TierChanged = append(t.delta.TierChanged, tp)
}
