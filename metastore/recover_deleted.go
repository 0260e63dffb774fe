package metastore

import (
	"fmt"
	"math"
	"slices"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

// FoundUpload is the state of a deleted partition's last upload, as a recovery found it in the bucket.
type FoundUpload struct {
	image.LastUpload
	EndEpoch kafka.LeaderEpoch // the epoch of the last remote record, or kafka.NoLeaderEpoch
	Undo     command.Undo      // the hidden ranges, including records that are not uploaded
}

// SetDeleted adds a deleted topic that an undo can bring back, or replaces the deleted topic with the same id. The
// period in which an undo is possible restarts. Unfinished last uploads are marked Unsure, although surviving replicas
// may still finish them. The partitions in found need neither replicas nor directories.
func (r *Recovery) SetDeleted(found command.RestoredTopic, deletion command.DeleteTopic, uploads []FoundUpload,
	groups []command.SavedGroup, lost []kafka.BrokerID,
) error {
	return r.change(func(t *transition) error {
		topic := &image.Topic{
			ID: found.ID, Name: found.Name, Configs: found.Configs, Origins: found.Origins,
			ReplicationFactor: max(found.ReplicationFactor, 1),
		}
		var uploaders map[int][]kafka.BrokerID
		if before, known := t.image.Deleted(found.ID); known {
			topic.FirstEpoch, topic.FormerNames = before.NextEpoch(), formerNames(before, found.Name)
			same := before.DeletedAt == repeatedDeletion || before.DeletedAt == deletion.DeletedAt
			if same && before.Topic.Name == found.Name {
				uploaders = survivingUploaders(before, uploads, lost)
			}
			if len(uploaders) > 0 {
				topic.FirstEpoch = before.Topic.FirstEpoch // keeps the surviving replicas' logs valid
			}
			groups = append(t.savedGroups(found.ID), groups...)
			t.purgeDeleted(before, 0)
		}
		for i := range found.Partitions {
			p := &found.Partitions[i]
			if err := checkRestored(p, max(1, len(topic.Origins))); err != nil {
				return fmt.Errorf("partition %d of the deleted topic %q: %w", i, found.Name, err)
			}
			partition := &image.Partition{Leader: kafka.NoBroker, Epoch: max(p.LeaderEpoch, topic.FirstEpoch)}
			partition.Tier = t.restoredTier(p)
			if p.Tiered && uploaders[i] != nil {
				tier, upload := partition.Tier, &uploads[i]
				tier.EndEpoch, tier.EndsInEpochZero = max(upload.EndEpoch, 0), upload.EndEpoch == 0
				tier.Undo = t.restoredUndo(&command.RestoredPartition{Start: p.Start, Undo: upload.Undo}, math.MaxInt64)
			}
			topic.Partitions = append(topic.Partitions, partition)
			t.setItems(kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}, nil, p.Items)
		}
		t.keepDeleted(topic, deletion, t.image.ElapsedMs)
		t.changeDeleted(topic.ID, func(i int, p *image.Partition, upload *image.LastUpload) {
			p.ISR, *upload = uploaders[i], image.LastUpload{Done: uploaders[i] == nil, Unsure: true}
			if i < len(uploads) && uploads[i].Done {
				*upload = uploads[i].LastUpload
			}
		})
		t.saveOffsets(command.SaveOffsets{TopicID: topic.ID, Groups: groups})
		return nil
	})
}

// survivingUploaders returns, by partition, the surviving ISR members that can finish a pending last upload. Partitions
// without such a broker are omitted.
func survivingUploaders(known *image.DeletedTopic, uploads []FoundUpload,
	lost []kafka.BrokerID,
) map[int][]kafka.BrokerID {
	uploaders := map[int][]kafka.BrokerID{}
	for i := range min(len(known.Uploads), len(uploads)) {
		for _, id := range known.Topic.Partitions[i].ISR {
			if !known.Uploads[i].Done && !uploads[i].Done && !slices.Contains(lost, id) {
				uploaders[i] = append(uploaders[i], id)
			}
		}
	}
	return uploaders
}

// repeatedDeletion is the placeholder DeletedAt that Recovery.DeleteTopic sets. It is earlier than any real deletion
// time.
const repeatedDeletion = 1

// DeleteTopic repeats a topic deletion that only the lost nodes had recorded. The objects stay in the bucket, because
// the topic's last settings are unknown. If undoable is set, the caller must then pass the topic's current state to
// SetDeleted or SetTopic.
func (r *Recovery) DeleteTopic(id kafka.TopicID, undoable bool) error {
	deletion := command.DeleteTopic{ID: id, ElapsedMs: r.image.ElapsedMs, Keep: true}
	if undoable {
		deletion.DeletedAt = repeatedDeletion
	}
	return r.change(func(t *transition) error { return t.deleteTopic(deletion) })
}

// DropDeleted permanently removes a deleted topic that the lost nodes had dropped, and whose objects may be gone.
func (r *Recovery) DropDeleted(id kafka.TopicID) error {
	return r.change(func(t *transition) error {
		return t.dropDeleted(command.DropDeleted{ID: id, ElapsedMs: t.image.ElapsedMs})
	})
}

// SetDeletedLink replaces the link state of a deleted topic. It takes effect if the deletion is undone.
func (r *Recovery) SetDeletedLink(deleted image.DeletedTopic, link *image.TopicLink) error {
	return r.change(func(t *transition) error {
		topic := *deleted.Topic
		topic.Link, deleted.Topic = link, &topic
		t.batch.Set(state.SpaceMetadata, topicKey(keyTopic, topic.ID), encodeTopic(&topic))
		t.storeDeleted(&deleted, t.image.ElapsedMs)
		return nil
	})
}

// jumpDeletedEpochs is like jumpEpochs, but for deleted topics. The lost nodes may have undone a deletion and then used
// higher epochs.
func (t *transition) jumpDeletedEpochs() error {
	for _, deleted := range slices.Collect(t.image.DeletedTopics()) {
		t.changeDeleted(deleted.Topic.ID, func(_ int, p *image.Partition, _ *image.LastUpload) {
			p.Epoch += epochs.Margin
			p.PartitionEpoch += versionJump
		})
	}
	return nil
}

// changeDeleted calls change with a copy of each partition of a deleted topic and its last upload, and stores the
// results.
func (t *transition) changeDeleted(id kafka.TopicID, change func(int, *image.Partition, *image.LastUpload)) {
	before, _ := t.image.Deleted(id)
	deleted := *before
	deleted.Uploads = slices.Clone(before.Uploads)
	deleted.Topic = before.Topic.WithPartitions(func(partitions []*image.Partition) []*image.Partition {
		for i := range partitions {
			p := *partitions[i]
			change(i, &p, &deleted.Uploads[i])
			partitions[i] = &p
			t.storeDeletedPartition(kafka.TopicIDPartition{ID: id, Partition: int32(i)}, &p, deleted.Uploads[i])
		}
		return partitions
	})
	t.storeDeleted(&deleted, t.image.ElapsedMs)
}
