package metastore

import (
	"fmt"
	"math"
	"slices"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

// SetTopic adds a topic, or updates the topic with the same id, and returns the partitions that it has newly assigned
// to brokers. Existing partitions keep their replicas. Call it before Lose, and use SetHistory to add the remote
// segments.
func (r *Recovery) SetTopic(found command.RestoredTopic, lost []kafka.BrokerID) (placed []MovedPartition, err error) {
	err = r.change(func(t *transition) error {
		topic, known := t.image.TopicByID(found.ID)
		if !known {
			if err := t.image.CheckNewTopicName(found.Name); err != nil {
				return err
			}
			topic = t.topicWithoutLogs(found.ID, found.Name)
		}
		brokers := placementBrokers(t.image, lost)
		if len(brokers) == 0 && len(found.Partitions) > len(topic.Partitions) {
			return fmt.Errorf("topic %s requires a broker: %w", topic.Name, kafka.InvalidReplicationFactor)
		}
		next := topic.WithPartitions(func(partitions []*image.Partition) []*image.Partition {
			for i := range found.Partitions {
				if i == len(partitions) {
					partitions = append(partitions, newPartition(new(placeInTurn(brokers, i))))
					placed = append(placed, MovedPartition{
						Topic: topic.Name, Partition: int32(i), Broker: partitions[i].Leader,
						Tiered: found.Partitions[i].Tiered,
					})
				}
				// Adopt the leader epoch that was found. The jump in Commit is not enough, because a link promotion that only the
				// lost nodes recorded may have raised the epoch by the same amount.
				p := image.Change(partitions, i)
				p.Epoch = max(p.Epoch, topic.FirstEpoch, found.Partitions[i].LeaderEpoch)
			}
			return partitions
		})
		next.Configs = found.Configs
		if len(found.Origins) > 1 {
			next.Origins = found.Origins
		}
		wanted := max(topic.WantedReplicas(), int(found.ReplicationFactor))
		if wanted > 1 && (len(placed) > 0 || wanted > topic.WantedReplicas()) { // the controller adds the replicas
			next.ReplicationFactor = int16(wanted)
		}
		for i := range next.Partitions {
			t.setPartition(next, i)
		}
		t.setTopic(next)
		return nil
	})
	return placed, err
}

// topicWithoutLogs returns a new topic without partitions. If id belongs to a deleted topic, that topic is revived as
// by an undo: it keeps its saved offsets, and brokers discard their logs from before the deletion.
func (t *transition) topicWithoutLogs(id kafka.TopicID, name string) *image.Topic {
	topic := &image.Topic{ID: id, Name: name}
	if deleted, found := t.image.Deleted(id); found {
		groups := t.savedGroups(id)
		t.purgeDeleted(deleted, 0)
		if !deleted.Topic.Attached() {
			topic.FirstEpoch, topic.FormerNames = deleted.NextEpoch(), formerNames(deleted, name)
		}
		t.storeSaved(id, groups)
	}
	t.batch.Delete(state.SpaceTier, topicKey(keyDeletedTopic, id)) // its objects are not garbage
	return topic
}

// placeInTurn returns a placement with a single replica. Successive values of turn cycle through the brokers, and
// through each broker's log directories.
func placeInTurn(brokers []*image.Broker, turn int) command.NewPartition {
	broker := brokers[turn%len(brokers)]
	return command.NewPartition{
		Replicas:    []kafka.BrokerID{broker.ID},
		Directories: []kafka.UUID{broker.Directories[turn/len(brokers)%len(broker.Directories)]},
	}
}

// Items returns a partition's tier state and the top level of its manifest. The state is nil if tiering has not
// started.
func (r *Recovery) Items(tp kafka.TopicIDPartition) (*image.TierState, []command.Item, error) {
	partition, found := r.image.PartitionByID(tp)
	if !found {
		partition, found = r.image.DeletedPartition(tp)
	}
	if !found {
		return nil, nil, fmt.Errorf("partition %s: %w", tp, kafka.UnknownTopicOrPartition)
	}
	step := &transition{batch: r.batch, image: r.image}
	return partition.Tier, step.items(tp), step.fault
}

// changePartition is like change, but also passes the partition tp to make. It fails if the partition does not exist.
func (r *Recovery) changePartition(tp kafka.TopicIDPartition, make func(*transition, *image.Partition) error) error {
	partition, found := r.image.PartitionByID(tp)
	if !found {
		return fmt.Errorf("partition %s: %w", tp, kafka.UnknownTopicOrPartition)
	}
	return r.change(func(t *transition) error { return make(t, partition) })
}

// SetHistory replaces a partition's tier state and manifest. It drops the upload reservations without creating garbage
// entries, because some reserved objects may now be part of the log. The unreferenced objects remain until the bucket
// is compared with the metadata.
func (r *Recovery) SetHistory(tp kafka.TopicIDPartition, found command.RestoredPartition,
	endEpoch kafka.LeaderEpoch,
) error {
	return r.changePartition(tp, func(t *transition, p *image.Partition) error {
		topic, _ := t.image.TopicInfoByID(tp.ID)
		if err := checkRestored(&found, max(1, len(topic.Origins))); err != nil {
			return err
		}
		t.setItems(tp, t.items(tp), found.Items)
		t.batch.DeleteRange(state.SpaceTier, state.Prefix(partitionKey(keyReservation, tp)))
		for _, item := range found.Items {
			t.batch.Delete(state.SpaceTier, uploadKey(keyGarbage, tp, item.Summary().UploadID))
		}
		before := tierOf(p)
		if !t.image.Supports(feature.Cluster) {
			endEpoch = kafka.NoLeaderEpoch // this feature level cannot store the epoch
		} else if before.End == found.End && before.HasEndEpoch() {
			endEpoch = before.EndEpoch
		}
		t.setTier(tp, p.Epoch, image.TierState{
			Start: found.Start, End: found.End, Version: max(found.Version, before.Version) + versionJump,
			Bytes: found.Bytes, Segments: found.Segments, EndEpoch: max(endEpoch, 0), EndsInEpochZero: endEpoch == 0,
			// Keep hidden ranges beyond the remote end. A leader whose log ends earlier truncates them with ClampHidden.
			Undo: t.restoredUndo(&found, math.MaxInt64),
		})
		return nil
	})
}

// SetCeiling raises a partition's ceiling, the lowest offset for a new record. It does nothing unless ceiling is above
// both the current ceiling and the remote end.
func (r *Recovery) SetCeiling(tp kafka.TopicIDPartition, ceiling int64) error {
	return r.changePartition(tp, func(t *transition, p *image.Partition) error {
		t.setCeiling(tp, p, ceiling)
		return nil
	})
}

// CapOffsets caps a topic's committed offsets at ends[partition], as an undo does. Commits after atMs are exempt.
func (r *Recovery) CapOffsets(id kafka.TopicID, atMs int64, ends []int64) error {
	return r.change(func(t *transition) error {
		t.batch.Set(state.SpaceTier, topicKey(keyUndoEnds, id), encodeUndoEnds(undoEnds{atMs: atMs, offsets: ends}))
		t.saveOffsets(command.SaveOffsets{TopicID: id, Groups: t.savedGroups(id)})
		return nil
	})
}

// AddOffsets saves group offsets for a topic. As after an undo, the coordinators commit them for groups that have no
// committed offsets. They are not capped by an earlier CapOffsets. If newer is set, they replace offsets that are
// already saved.
func (r *Recovery) AddOffsets(id kafka.TopicID, groups []command.SavedGroup, newer bool) error {
	return r.change(func(t *transition) error {
		saved := map[string][]command.SavedOffset{}
		for _, group := range t.savedGroups(id) {
			saved[group.Name] = group.Offsets
		}
		for i, group := range groups {
			preferred, others := saved[group.Name], group.Offsets
			if newer {
				preferred, others = others, preferred
			}
			groups[i].Offsets = mergeOffsets(preferred, others)
		}
		t.storeSaved(id, groups)
		return nil
	})
}

// mergeOffsets merges two lists of offsets, and sorts the result by partition. If a partition is in both, the offset in
// preferred wins.
func mergeOffsets(preferred, others []command.SavedOffset) []command.SavedOffset {
	all := slices.Concat(preferred, others)
	slices.SortStableFunc(all, func(a, b command.SavedOffset) int { return int(a.Partition) - int(b.Partition) })
	return slices.CompactFunc(all, func(a, b command.SavedOffset) bool { return a.Partition == b.Partition })
}

func (t *transition) storeSaved(id kafka.TopicID, groups []command.SavedGroup) {
	for _, group := range groups {
		t.batch.Set(state.SpaceTier, savedOffsetsKey(id, group.Name), encodeSavedOffsets(group.Offsets))
	}
}
