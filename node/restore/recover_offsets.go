package restore

import (
	"math"
	"slices"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/checkpoint"
	plan "github.com/firnlog/firn/tiering/restore"
)

// takeOffsets caps the surviving committed offsets at the remaining end of each log, except in linked topics. If a
// group's __consumer_offsets partition is lost or behind, the group gets the offsets that it lacks from the checkpoint.
// Both changes are stored in the same metadata that the undo of a topic deletion uses.
func (c *recovery) takeOffsets() error {
	ends, byTopic := map[kafka.TopicID][]int64{}, map[kafka.TopicID][]command.SavedGroup{}
	for i := range c.found.Topics {
		if topic := &c.found.Topics[i]; !c.found.Linked(topic.ID) {
			ends[topic.ID] = c.logEnds(topic.ID)
			if err := c.capOffsets(topic, slices.Clone(ends[topic.ID])); err != nil {
				return err
			}
		}
	}
	behind := false
	for _, group := range c.found.Groups {
		switch state := c.offsetsLog(group.Name); {
		case state == logBehind:
			behind = true
			c.collectOffsets(byTopic, group, ends)
		case state != logGone:
		case len(group.Shares) > 0:
			c.report.warn("Only lost nodes had the state of share group %s. It starts again by "+
				"share.auto.offset.reset: set its offsets before its members start.", group.Name)
		case c.collectOffsets(byTopic, group, ends):
			c.report.Groups = append(c.report.Groups, group.Name)
		}
	}
	if behind {
		c.report.warn("The surviving replicas of %s may be outdated. Groups may return to older offsets, and share "+
			"groups may start again by share.auto.offset.reset: check their offsets before their members start.",
			kafka.GroupMetadataTopic)
	}
	for id, groups := range byTopic {
		if err := c.left.AddOffsets(id, groups, c.found.Newer); err != nil {
			return err
		}
	}
	return nil
}

// capOffsets caps the committed offsets of a topic at ends, which is indexed by partition and may be modified.
//
// If the lost nodes deleted and undeleted the topic and lost records in doing so, a later leader epoch may have
// different records at the committed offsets. These are then also capped at the start of that epoch. If the survivor
// stopped below feature level 9, where an undo could reuse offsets, this is done for every surviving topic, because a
// checkpoint does not reveal that it missed both the deletion and the undo.
func (c *recovery) capOffsets(topic *plan.Topic, ends []int64) error {
	now, _ := c.image().TopicInfoByID(topic.ID)
	before, known := c.survived.TopicByID(topic.ID)
	if deleted, found := c.survived.Deleted(topic.ID); found {
		before, known = deleted.Topic, true
	}
	if known && (now.FirstEpoch != before.FirstEpoch || c.left.StoredLevel < feature.OffsetCeilings) {
		for i := range min(len(before.Partitions), len(topic.Partitions)) {
			ends[i] = topic.Partitions[i].Epochs.Clamp(before.Partitions[i].Epoch, ends[i])
		}
	}
	if breakage.RecoveryResetsOffsets {
		clear(ends)
	}
	if slices.Min(ends) == math.MaxInt64 {
		return nil
	}
	return c.left.CapOffsets(topic.ID, c.now.UnixMilli(), ends)
}

// offsetsLog returns how complete the surviving replicas of a group's __consumer_offsets partition are.
func (c *recovery) offsetsLog(group string) logState {
	topic, found := c.image().TopicInfo(kafka.GroupMetadataTopic)
	if !found {
		return logGone
	}
	return c.logs[topic.ID][kafka.CoordinatorPartition(group, topic.PartitionCount)]
}

// collectOffsets adds a group's committed offsets for existing partitions to byTopic, capped at the log end offsets in
// ends. It reports whether it added any.
func (c *recovery) collectOffsets(byTopic map[kafka.TopicID][]command.SavedGroup, group checkpoint.Group,
	ends map[kafka.TopicID][]int64,
) bool {
	saved := map[kafka.TopicID][]command.SavedOffset{}
	for _, offset := range group.Offsets {
		id, i := offset.TopicID, offset.Partition
		if _, exists := c.image().PartitionByID(kafka.TopicIDPartition{ID: id, Partition: i}); !exists {
			continue
		}
		if int(i) < len(ends[id]) && offset.Offset > ends[id][i] && !kafka.IsImportPosition(group.Name) {
			offset.Offset, offset.LeaderEpoch = ends[id][i], kafka.NoLeaderEpoch
		}
		saved[id] = append(saved[id], command.SavedOffset{
			Partition: i, Offset: offset.Offset, LeaderEpoch: offset.LeaderEpoch, Metadata: offset.Metadata,
			ExpiresAt: offset.ExpiresAt,
		})
	}
	for id, offsets := range saved {
		byTopic[id] = append(byTopic[id], command.SavedGroup{Name: group.Name, Offsets: offsets})
	}
	return len(saved) > 0
}
