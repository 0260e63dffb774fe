package restore

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	plan "github.com/firnlog/firn/tiering/restore"
)

// deleteOutdated deletes the surviving node's topics, except internal ones, that the checkpoint does not list with the
// same id and name. An attached topic is managed by its source cluster, so it is deleted only if a topic in the
// checkpoint conflicts with its id or name.
func (c *recovery) deleteOutdated() error {
	img := c.image()
	names, displaced := map[kafka.TopicID]string{}, map[kafka.TopicID]bool{}
	for i := range c.found.Deleted {
		names[c.found.Deleted[i].Topic.ID] = ""
	}
	for i := range c.found.Topics {
		topic := &c.found.Topics[i]
		names[topic.ID] = topic.Name
		if other, found := img.TopicInfo(topic.Name); found {
			displaced[other.ID] = true
		} else if other, found := img.Collision(topic.Name); found {
			displaced[other.ID] = true
		}
	}
	for topic := range img.TopicInfos() {
		name, listed := names[topic.ID]
		switch attached := topic.Attached(); {
		case kafka.IsInternalTopic(topic.Name), name == topic.Name && !attached:
		case attached && !listed && !displaced[topic.ID]:
		case breakage.RecoveryKeepsOutdated && !attached && name == "" && !displaced[topic.ID]:
			c.found.Deleted = slices.DeleteFunc(c.found.Deleted, func(d plan.DeletedTopic) bool {
				return d.Topic.ID == topic.ID
			})
		default:
			if err := c.left.DeleteTopic(topic.ID, listed && !attached); err != nil {
				return err
			}
			c.report.warn("The lost nodes had deleted topic %s (id %s). The recovery repeats that.",
				topic.Name, topic.ID)
		}
	}
	return nil
}

func (c *recovery) takeTopics() error {
	for i := range c.found.Topics {
		topic := &c.found.Topics[i]
		before, known := c.image().TopicInfoByID(topic.ID)
		found := foundTopic(topic)
		found.Configs = withThrottles(found.Configs, before.Configs)
		placed, err := c.left.SetTopic(found, c.lost)
		if err != nil {
			return err
		}
		c.addMoved(placed)
		for j := range topic.Partitions {
			if err := c.takeHistory(topic, int32(j), known); err != nil {
				return fmt.Errorf("partition %d of topic %s: %w", j, topic.Name, err)
			}
		}
	}
	return nil
}

// takeHistory replaces a tiered partition's manifest with the remote segments found in the bucket, if they differ. The
// change is added to the report if known is true, meaning that the surviving node already had the topic.
func (c *recovery) takeHistory(topic *plan.Topic, partition int32, known bool) error {
	found, tp := &topic.Partitions[partition], kafka.TopicIDPartition{ID: topic.ID, Partition: partition}
	if !found.Tiered {
		return nil
	}
	tier, items, err := c.left.Items(tp)
	if err != nil {
		return err
	}
	before := int64(-1)
	if tier != nil {
		sameStart := tier.Start == found.Start && tier.Undo.Shifted(-c.image().ElapsedMs) == found.LocalUndo
		before = tier.End
		if sameStart && slices.Equal(items, found.Items) {
			return nil
		}
	}
	if known {
		c.report.Found = append(c.report.Found, FoundHistory{
			Topic: topic.Name, Partition: partition, Before: before, End: found.End,
		})
	}
	history := restoredHistory(found)
	history.Undo = command.Undo(found.LocalUndo)
	return c.left.SetHistory(tp, history, found.EndEpoch)
}

// takeDeleted recovers the deleted topics that can still be undeleted. If a partition's final upload may lack records,
// the lowest offset for new records (its ceiling) is set now, while the lost nodes' high watermarks are still known.
func (c *recovery) takeDeleted() error {
	for i := range c.found.Deleted {
		topic, uploads := &c.found.Deleted[i].Topic, c.found.Deleted[i].Deletion.Uploads
		for j := range min(len(uploads), len(topic.Partitions)) {
			p := &topic.Partitions[j]
			p.Ceiling = p.PendingCeiling
			if !uploads[j].Done || uploads[j].Unsure {
				p.Ceiling = p.NextCeiling(0)
			}
		}
	}
	return recoverDeleted(c.left, c.found, c.lost)
}

func (c *recovery) addMoved(moved []metastore.MovedPartition) {
	for _, p := range moved {
		c.report.Moved = append(c.report.Moved, MovedPartition{
			Topic: p.Topic, Partition: p.Partition, Broker: int32(p.Broker), Tiered: p.Tiered,
		})
	}
}

func foundTopic(found *plan.Topic) command.RestoredTopic {
	topic := command.RestoredTopic{
		ID: found.ID, Name: found.Name, Configs: found.Configs, Origins: found.Origins,
		ReplicationFactor: wantedReplicas(found),
	}
	for i := range found.Partitions {
		topic.Partitions = append(topic.Partitions, restoredHistory(&found.Partitions[i]))
	}
	return topic
}

func restoredHistory(found *plan.Partition) command.RestoredPartition {
	return command.RestoredPartition{
		LeaderEpoch: found.LeaderEpoch, Tiered: found.Tiered, Start: found.Start, End: found.End,
		Version: found.Version, Bytes: found.Bytes, Segments: found.Segments, Items: found.Items,
		Undo: command.Undo(found.Undo), Ceiling: found.Ceiling,
	}
}
