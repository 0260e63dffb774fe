package metastore

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

// A deleted topic that can be brought back keeps all its entries in the state database: topic, partitions, tier states,
// manifests, reservations and garbage. An additional keyUndo entry marks it as deleted, and keeps it out of the image's
// live topics.

// applyDeleted applies a command about a deleted topic, or about what earlier clusters have left to delete.
func (t *transition) applyDeleted(cmd command.Command) error {
	switch cmd := cmd.(type) {
	case command.CommitLastUpload:
		return t.commitLastUpload(cmd)
	case command.UndoDeletion:
		return t.undoDeletion(cmd)
	case command.DropDeleted:
		return t.dropDeleted(cmd)
	case command.SaveOutcome:
		t.saveOutcome(cmd)
		return nil
	case command.Inherit:
		t.inherit(cmd)
		return nil
	case command.ForgetPredecessor:
		t.batch.Delete(state.SpaceTier, predecessorKey(cmd.Cluster))
		return nil
	default:
		t.saveOffsets(cmd.(command.SaveOffsets))
		return nil
	}
}

// keepDeleted records topic as deleted, but keeps its metadata so that the deletion can be undone.
func (t *transition) keepDeleted(topic *image.Topic, cmd command.DeleteTopic, elapsedMs int64) {
	deleted := &image.DeletedTopic{
		Uploads: make([]image.LastUpload, len(topic.Partitions)), Index: t.index, DeletedAt: cmd.DeletedAt,
		ElapsedMs: elapsedMs, WaitMs: cmd.MinWaitMs, MinWaitMs: cmd.MinWaitMs, MaxWaitMs: cmd.MaxWaitMs, Kept: cmd.Keep,
	}
	// Deleting the topic must not shorten the undo period of its hidden records.
	hiddenMs := topic.HiddenDueMs() - elapsedMs
	deleted.WaitMs, deleted.MaxWaitMs = max(deleted.WaitMs, hiddenMs), max(deleted.MaxWaitMs, hiddenMs)
	kept := *topic
	kept.ReplicationFactor, kept.Partitions = int16(topic.WantedReplicas()), nil
	for i, before := range topic.Partitions {
		tp := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}
		p := &image.Partition{
			Leader: kafka.NoBroker, Epoch: before.Epoch, PartitionEpoch: before.PartitionEpoch, Tier: before.Tier,
		}
		p.ISR, deleted.Uploads[i].Unsure = lastUploaders(before)
		if topic.Attached() {
			p.ISR, deleted.Uploads[i] = nil, image.LastUpload{Done: true}
		}
		if p.Tier == nil {
			p.Tier = &image.TierState{LeaderEpoch: p.Epoch, Version: 1}
		}
		kept.Partitions = append(kept.Partitions, p)
		t.storeDeletedPartition(tp, p, deleted.Uploads[i])
		for _, item := range t.items(tp) {
			t.extendWait(deleted, item)
		}
	}
	deleted.Topic = &kept
	t.batch.Set(state.SpaceMetadata, topicKey(keyTopic, topic.ID), encodeTopic(&kept))
	t.storeDeleted(deleted, elapsedMs)
}

// lastUploaders returns the brokers that may upload the remaining local records of a deleted partition: the leader, the
// ISR and the ELR, in that order. If there is no leader and these brokers are not certain to have all acknowledged
// records, unsure is true and the partition's witnesses are added.
func lastUploaders(p *image.Partition) (brokers []kafka.BrokerID, unsure bool) {
	candidates := slices.Concat([]kafka.BrokerID{p.Leader}, p.ISR, p.Eligible)
	if unsure = p.Leader == kafka.NoBroker && (len(candidates) == 1 || len(p.Restarted) > 0); unsure {
		candidates = slices.Concat(candidates, p.Witnesses)
	}
	for _, broker := range candidates {
		if broker != kafka.NoBroker && !slices.Contains(brokers, broker) {
			brokers = append(brokers, broker)
		}
	}
	return brokers, unsure
}

// extendWait raises a deleted topic's undo period to the period for the oldest record in item, a manifest entry. From
// feature level 10, it ignores segments that compaction has emptied; below that level, they count as records of unknown
// age.
func (t *transition) extendWait(deleted *image.DeletedTopic, item command.Item) {
	if sum := item.Summary(); sum.DataBytes > 0 || !t.image.Supports(feature.EmptySegmentAge) {
		deleted.WaitMs = max(deleted.WaitMs, waitFor(deleted, sum.MinTimestamp))
	}
}

// waitFor returns the undo period in milliseconds for a record with the given timestamp in a deleted topic: a tenth of
// its age at the deletion, capped at MaxWaitMs. An unknown timestamp gets MaxWaitMs. It does not call
// settings.Undo.WaitMs, because the state machine's formula must never change.
func waitFor(deleted *image.DeletedTopic, timestamp int64) int64 {
	if timestamp < 0 {
		return deleted.MaxWaitMs
	}
	return min((deleted.DeletedAt-timestamp)/10, deleted.MaxWaitMs)
}

func (t *transition) storeDeletedPartition(tp kafka.TopicIDPartition, p *image.Partition, upload image.LastUpload) {
	t.batch.Set(state.SpaceMetadata, partitionKey(keyPartition, tp), encodePartition(p))
	t.batch.Set(state.SpaceTier, partitionKey(keyTier, tp), encodeTier(p.Tier))
	t.batch.Set(state.SpaceTier, partitionKey(keyLastUpload, tp), encodeLastUpload(upload))
}

// storeDeleted writes a deleted topic's undo state and, unless the topic is attached, its marker for the garbage
// collector. It also updates the image. elapsedMs is the cluster's elapsed time at the topic's last known write to the
// bucket.
func (t *transition) storeDeleted(deleted *image.DeletedTopic, elapsedMs int64) {
	topic := deleted.Topic
	t.batch.Set(state.SpaceTier, topicKey(keyUndo, topic.ID), encodeUndo(deleted))
	if !topic.Attached() { // the garbage collector must not delete the source cluster's objects
		t.batch.Set(state.SpaceTier, topicKey(keyDeletedTopic, topic.ID), encodeDeletedTopic(command.DeletedTopic{
			ID: topic.ID, Name: topic.Name, Partitions: int32(len(topic.Partitions)), ElapsedMs: elapsedMs,
			Index: deleted.Index, Origins: topic.Origins, Kept: true,
		}))
	}
	t.image = t.image.WithDeleted(deleted)
	t.delta.DeletedChanged = append(t.delta.DeletedChanged, topic.ID)
}

// forgetDeleted removes a deleted topic from the image, and deletes its undo state and the status of its final uploads.
// It leaves the garbage collector's keyDeletedTopic marker in place.
func (t *transition) forgetDeleted(id kafka.TopicID) {
	t.batch.Delete(state.SpaceTier, topicKey(keyUndo, id))
	t.batch.DeleteRange(state.SpaceTier, state.Prefix(topicKey(keyLastUpload, id)))
	t.batch.DeleteRange(state.SpaceTier, state.Prefix(topicKey(keyOutcome, id)))
	t.image = t.image.WithoutDeleted(id)
	t.delta.DeletedChanged = append(t.delta.DeletedChanged, id)
}

func (t *transition) findDeleted(id kafka.TopicID) (*image.DeletedTopic, error) {
	deleted, found := t.image.Deleted(id)
	if !found {
		return nil, fmt.Errorf("no deleted topic with id %s can be brought back: %w", id, kafka.UnknownTopicID)
	}
	return deleted, nil
}

// reservable returns a partition's tier state if a broker may reserve uploads for it in the given leader epoch. For a
// live partition, epoch must be the current leader epoch and tiering must have started. For a deleted partition whose
// final upload is not done, it accepts any epoch above the last leader epoch.
func (t *transition) reservable(tp kafka.TopicIDPartition, epoch kafka.LeaderEpoch) (image.TierState, error) {
	if p, found := t.image.DeletedPartition(tp); found && epoch > p.Epoch {
		if deleted, _ := t.image.Deleted(tp.ID); !deleted.Uploads[tp.Partition].Done {
			return *p.Tier, nil
		}
	}
	return t.opened(tp, epoch)
}

func (t *transition) commitLastUpload(cmd command.CommitLastUpload) error {
	before, found := t.image.DeletedPartition(cmd.Partition)
	if !found {
		return fmt.Errorf("deleted partition %s: %w", cmd.Partition, kafka.UnknownTopicID)
	}
	old, _ := t.image.Deleted(cmd.Partition.ID)
	upload := old.Uploads[cmd.Partition.Partition]
	if upload.Done {
		return fmt.Errorf("the last upload of %s is done: %w", cmd.Partition, command.ErrTierMoved)
	}
	tier, err := t.withLastUpload(before, cmd, old.Topic.Origin())
	if err != nil {
		return err
	}
	elapsedMs, deleted, p := t.observe(cmd.ElapsedMs), *old, *before
	p.Tier = &tier
	if cmd.Done {
		upload = image.LastUpload{Done: true, Unsure: upload.Unsure || cmd.Unsure, Aborted: cmd.Aborted}
	}
	deleted.Uploads = slices.Clone(old.Uploads)
	deleted.Uploads[cmd.Partition.Partition] = upload
	deleted.Topic = old.Topic.WithPartitions(func(partitions []*image.Partition) []*image.Partition {
		partitions[cmd.Partition.Partition] = &p
		return partitions
	})
	deleted.WaitMs = max(deleted.WaitMs, min(elapsedMs-deleted.ElapsedMs+deleted.MinWaitMs, deleted.MaxWaitMs))
	for _, entry := range cmd.Entries {
		t.batch.Set(state.SpaceTier, headKey(cmd.Partition, entry.BaseOffset), entry.AppendTo(nil))
		t.extendWait(&deleted, entry)
	}
	t.storeDeletedPartition(cmd.Partition, &p, upload)
	t.storeDeleted(&deleted, elapsedMs)
	return nil
}

// withLastUpload returns the tier state of a deleted partition with the segments in cmd appended. It validates the
// segments, and consumes their upload reservations.
func (t *transition) withLastUpload(p *image.Partition, cmd command.CommitLastUpload, origin int) (
	image.TierState, error,
) {
	tier := *p.Tier
	if tier.Segments == 0 && cmd.Start > tier.End {
		tier.Start, tier.End, tier.EndEpoch, tier.EndsInEpochZero = cmd.Start, cmd.Start, 0, false
	}
	var uploads []kafka.UUID
	for _, entry := range cmd.Entries {
		if err := entry.Validate(); err != nil {
			return tier, err
		}
		if entry.Origin() != origin || slices.Contains(uploads, entry.UploadID) {
			return tier, fmt.Errorf("upload %s has the wrong origin or is listed twice: %w", entry.UploadID,
				kafka.InvalidRequest)
		}
		if entry.BaseOffset != tier.End {
			return tier, fmt.Errorf("segment [%d, %d) does not follow the remote end offset %d: %w",
				entry.BaseOffset, entry.EndOffset, tier.End, command.ErrTierMoved)
		}
		uploads = append(uploads, entry.UploadID)
		tier.End, tier.EndEpoch, tier.EndsInEpochZero = entry.EndOffset, max(cmd.EndEpoch, 0), cmd.EndEpoch == 0
		tier.Bytes += entry.ObjectBytes
		tier.Segments++
	}
	tier.Version++
	return t.withCeiling(tier, 0), t.consumeLast(cmd.Partition, p.Epoch, uploads)
}

// consumeLast ends the upload reservations for the final upload of a deleted partition. Unlike consume, it accepts
// reservations that have expired, because all segments are committed together, possibly long after the first was
// reserved. Their objects still exist, since a deleted topic's garbage is not collected. This applies only to
// reservations with an epoch above deletedIn, the leader epoch at the deletion.
func (t *transition) consumeLast(tp kafka.TopicIDPartition, deletedIn kafka.LeaderEpoch, uploads []kafka.UUID) error {
	var reserved []kafka.UUID
	var lapsed [][]byte
	for _, upload := range uploads {
		key := uploadKey(keyGarbage, tp, upload)
		if value := t.get(key); value != nil {
			garbage, err := parseGarbage(key, value)
			t.note(err)
			if garbage.Kind == command.LapsedUpload && garbage.LeaderEpoch > deletedIn {
				lapsed = append(lapsed, key)
				continue
			}
		}
		reserved = append(reserved, upload)
	}
	if err := t.consume(tp, reserved...); err != nil {
		return err
	}
	for _, key := range lapsed {
		t.batch.Delete(state.SpaceTier, key)
	}
	return nil
}

func (t *transition) checkUndo(deleted *image.DeletedTopic, cmd command.UndoDeletion) error {
	name := deleted.Topic.Name
	switch {
	case max(cmd.ElapsedMs, t.image.ElapsedMs) >= deleted.DueMs():
		return fmt.Errorf("the time to bring back topic %q is over: %w", name, kafka.UnknownTopicID)
	case deleted.Pending() && !cmd.AcceptLoss:
		return fmt.Errorf("the last records of topic %q are not in the bucket yet: %w", name, kafka.PolicyViolation)
	case len(cmd.Partitions) != len(deleted.Topic.Partitions):
		return fmt.Errorf("topic %q has %d partitions, not %d: %w", name, len(deleted.Topic.Partitions),
			len(cmd.Partitions), kafka.InvalidPartitions)
	}
	if err := t.image.CheckNewTopicName(cmd.Name); err != nil {
		return err
	}
	return t.checkReplicas(cmd.Partitions)
}

func (t *transition) undoDeletion(cmd command.UndoDeletion) error {
	deleted, err := t.findDeleted(cmd.ID)
	if err == nil {
		err = t.checkUndo(deleted, cmd)
	}
	if err != nil {
		return err
	}
	t.observe(cmd.ElapsedMs)
	topic := *deleted.Topic
	topic.Name, topic.FirstEpoch, topic.Partitions = cmd.Name, deleted.NextEpoch(), nil
	topic.FormerNames, topic.Link = formerNames(deleted, cmd.Name), t.linkAfterUndo(deleted, cmd.Name)
	t.noteDeleted(&topic, false)
	// Enable tiered storage, because the records now exist only in the bucket.
	if enabled := "true"; !settings.IsTiered(topic.Configs) {
		topic.Configs = alter(topic.Configs, []command.ConfigOp{{Name: "remote.storage.enable", Value: &enabled}})
	}
	if int(topic.ReplicationFactor) <= len(cmd.Partitions[0].Replicas) {
		topic.ReplicationFactor = 0
	}
	for i, before := range deleted.Topic.Partitions {
		p := newPartition(&cmd.Partitions[i])
		p.Epoch, p.PartitionEpoch, p.Tier = topic.FirstEpoch, before.PartitionEpoch+1, before.Tier
		if i < len(cmd.Ceilings) && deleted.Uploads[i].MayLackRecords() {
			p.Tier = new(t.withCeiling(*p.Tier, cmd.Ceilings[i]))
			tp := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}
			t.batch.Set(state.SpaceTier, partitionKey(keyTier, tp), encodeTier(p.Tier))
			t.delta.TierChanged = append(t.delta.TierChanged, tp)
		}
		topic.Partitions = append(topic.Partitions, p)
		t.setPartition(&topic, i)
	}
	t.forgetDeleted(topic.ID)
	t.batch.Delete(state.SpaceTier, topicKey(keyDeletedTopic, topic.ID))
	t.setTopic(&topic)
	t.delta.TopicsCreated = append(t.delta.TopicsCreated, &topic)
	t.clampOffsets(&topic, deleted)
	return nil
}

// formerNames returns the FormerNames of a deleted topic that is brought back under name. It adds the topic's name at
// the deletion, if that is different.
func formerNames(deleted *image.DeletedTopic, name string) []string {
	names, last := deleted.Topic.FormerNames, deleted.Topic.Name
	if last == name || slices.Contains(names, last) {
		return names
	}
	return append(slices.Clone(names), last)
}

func (t *transition) dropDeleted(cmd command.DropDeleted) error {
	deleted, err := t.findDeleted(cmd.ID)
	if err != nil {
		return err
	}
	if cmd.IfDue && max(cmd.ElapsedMs, t.image.ElapsedMs) < deleted.DueMs() {
		return fmt.Errorf("topic %q can still be brought back: %w", deleted.Topic.Name, kafka.PolicyViolation)
	}
	elapsedMs := t.observe(cmd.ElapsedMs)
	if !deleted.Pending() { // the garbage collector's grace period counts from the last upload, not from now
		marker, err := parseDeletedTopic(cmd.ID, t.get(topicKey(keyDeletedTopic, cmd.ID)))
		t.note(err)
		elapsedMs = marker.ElapsedMs
	}
	t.purgeDeleted(deleted, elapsedMs)
	return nil
}

// purgeDeleted makes a topic's deletion final. It removes all of the topic's metadata, except for any marker that tells
// the garbage collector to delete its objects.
func (t *transition) purgeDeleted(deleted *image.DeletedTopic, elapsedMs int64) {
	t.forgetDeleted(deleted.Topic.ID)
	t.removeTopicKeys(deleted.Topic.ID)
	t.dropTier(deleted.Topic, elapsedMs, false)
}
