package attach

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// gone returns the command that detaches the topics that are no longer wanted or whose local name has changed. A topic
// is suspended rather than removed if the source still has it or can undelete it, or if the cluster that has taken over
// the source has not restored it yet.
func (p *pass) gone(img *image.Image) (cmd command.FollowSource) {
	names := map[kafka.TopicID]string{} // the local name of each of the source's topics; empty if the topic is not wanted
	for i := range p.read.Topics {
		names[p.read.Topics[i].ID] = ""
	}
	for i := range p.read.Deleted {
		names[p.read.Deleted[i].Topic.ID] = ""
	}
	for _, topic := range p.wanted {
		names[topic.ID] = p.attachment.LocalName(topic.Name)
	}
	live, suspended := img.AttachedTopics(p.attachment.Cluster)
	for i, topic := range slices.Concat(live, suspended) {
		if name, exists := names[topic.ID]; !exists && slices.Contains(topic.Origins, p.read.Root.ClusterID) {
			cmd.Removed = append(cmd.Removed, topic.ID)
		} else if i < len(live) && name != topic.Name {
			cmd.Suspended = append(cmd.Suspended, topic.ID)
		}
	}
	return cmd
}

func (p *pass) skipConflicts(img *image.Image) {
	p.wanted = slices.DeleteFunc(p.wanted, func(topic *checkpoint.Topic) bool {
		why := conflict(img, p.attachment, topic)
		if why != "" {
			p.skipped, p.unfinished = append(p.skipped, Skipped{Topic: topic.Name, Reason: why, Conflict: true}), true
		}
		return why != ""
	})
}

// conflict returns why a topic cannot be attached, or "".
func conflict(img *image.Image, a *image.Attachment, topic *checkpoint.Topic) string {
	same, exists := img.TopicInfoByID(topic.ID)
	deleted, wasDeleted := img.Deleted(topic.ID)
	switch name := a.LocalName(topic.Name); {
	case exists && same.Source != a.Cluster, wasDeleted && deleted.Topic.Source != a.Cluster,
		slices.Contains(topic.Origins, img.ClusterID):
		return "this cluster has or had a topic with the same id"
	case exists:
	case image.CheckTopicName(name) != nil:
		return "its name is too long with the prefix"
	case kafka.IsInternalTopic(name), name == settings.RegistryTopic, img.CheckNewTopicName(name) != nil:
		return fmt.Sprintf("the name %s is in use in this cluster: delete that topic, or attach with a prefix", name)
	}
	return ""
}

// origins returns the clusters that have written a topic's objects.
func (p *pass) origins(topic *checkpoint.Topic) []kafka.UUID {
	if len(topic.Origins) == 0 {
		return []kafka.UUID{p.read.Root.ClusterID}
	}
	return topic.Origins
}

func (p *pass) changedTopics(img *image.Image, brokers []kafka.BrokerID) (changed []command.AttachedTopic) {
	turn := img.TopicCount()
	for _, topic := range p.wanted {
		next := command.AttachedTopic{
			ID: topic.ID, Name: p.attachment.LocalName(topic.Name), Configs: settings.CopiedFromSource(topic.Configs),
			Origins: p.origins(topic), Partitions: int32(len(topic.Partitions)),
		}
		before, exists := img.TopicInfoByID(topic.ID)
		if exists && before.PartitionCount >= next.Partitions && slices.Equal(before.Origins, next.Origins) &&
			img.CheckSettings(image.Attached, before, next.Configs) == nil {
			continue
		}
		first := turn % len(brokers)
		next.Brokers = slices.Concat(brokers[first:], brokers[:first])
		changed, turn = append(changed, next), turn+len(topic.Partitions)
	}
	return changed
}
