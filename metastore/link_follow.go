package metastore

import (
	"cmp"
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

func (t *transition) followLink(cmd command.FollowLink) (any, error) {
	link, found := t.image.Link(cmd.Name)
	if !found || link.Revision != cmd.Revision {
		return nil, changedMeanwhile("link", cmd.Name)
	}
	results := make([]command.TopicResult, len(cmd.Topics))
	for i := range cmd.Topics {
		wanted := &cmd.Topics[i]
		err := t.checkReplicas(wanted.Partitions)
		if err == nil {
			err = checkReplicationFactor(wanted.ReplicationFactor)
		}
		if err == nil {
			err = checkLinkEpochs(wanted.Epochs...)
		}
		if err == nil && wanted.Existing == 0 {
			err = t.createLinked(link, wanted, cmd.At)
		} else if err == nil {
			err = t.updateLinked(link, wanted)
		}
		results[i] = command.TopicResult{ID: wanted.ID, Name: wanted.Name, Err: err}
	}
	if len(t.delta.TopicsCreated) > 0 { // bump the revision, so that a concurrent link change cannot miss the new topics
		link, _ = t.image.Link(cmd.Name)
		t.setLink(*link)
	}
	return results, nil
}

func (t *transition) createLinked(link *image.Link, wanted *command.FollowedTopic, at int64) error {
	if len(wanted.Partitions) == 0 || kafka.IsInternalTopic(wanted.Name) {
		return fmt.Errorf("topic %q is internal or has no partitions: %w", wanted.Name, kafka.InvalidRequest)
	}
	if !wanted.Replaces.ID.IsZero() {
		if err := t.deleteCopy(link, wanted); err != nil {
			return err
		}
	} else if err := t.checkNewTopic(wanted.Name, wanted.ID); err != nil {
		return err
	}
	topic := t.setFollowed(&image.Topic{
		ID: wanted.ID, Name: wanted.Name, Configs: wanted.Configs, ReplicationFactor: wanted.ReplicationFactor,
		Link: &image.TopicLink{
			Name: link.Name, SourceCluster: link.SourceCluster, Keep: link.Keep, State: image.LinkCopying, LinkedAt: at,
			CopiedAgain: !wanted.Replaces.ID.IsZero(),
		},
	}, wanted)
	t.noteDeleted(topic, false)
	t.delta.TopicsCreated = append(t.delta.TopicsCreated, topic)
	return nil
}

// deleteCopy deletes the linked topic in wanted.Replaces, so that it can be copied from the source again.
func (t *transition) deleteCopy(link *image.Link, wanted *command.FollowedTopic) error {
	old, _ := t.image.TopicInfoByID(wanted.Replaces.ID)
	_, taken := t.image.TopicInfoByID(wanted.ID)
	if !old.Linked() || old.Link.Name != link.Name || old.Name != wanted.Name || old.Link.Is(image.LinkEnding) ||
		taken || wanted.ID.IsZero() || t.isDeleted(wanted.ID) {
		return changedMeanwhile("topic", wanted.Name)
	}
	if err := t.image.Check(old, image.CopyAgain); err != nil {
		return err
	}
	if err := t.image.CheckOnly(t.enforced()&^image.Attached, old, image.DeleteTopic); err != nil {
		return err
	}
	return t.deleteTopic(wanted.Replaces)
}

func (t *transition) updateLinked(link *image.Link, wanted *command.FollowedTopic) error {
	topic, found := t.image.TopicByID(wanted.ID)
	if !found || !topic.Link.Is(image.LinkCopying) || topic.Link.Name != link.Name ||
		len(topic.Partitions) != int(wanted.Existing) {
		return changedMeanwhile("topic", wanted.Name)
	}
	after := image.FollowConfigs(topic.Configs, topic.Link.Configs, wanted.Copied)
	if err := t.image.CheckSettings(image.Held, topic.TopicInfo(), after); err != nil {
		return err
	}
	t.setFollowed(topic, wanted)
	t.delta.ConfigsChanged = append(t.delta.ConfigsChanged, image.ConfigResource{Topic: true, Name: topic.Name})
	return nil
}

// setFollowed applies the source's settings to a linked topic and appends the partitions in wanted. It stores and
// returns the updated topic.
func (t *transition) setFollowed(topic *image.Topic, wanted *command.FollowedTopic) *image.Topic {
	next := topic.WithPartitions(func(partitions []*image.Partition) []*image.Partition {
		for i := range wanted.Partitions {
			p := newPartition(&wanted.Partitions[i])
			p.Epoch = max(epochAt(wanted.Epochs, i), topic.FirstEpoch)
			partitions = append(partitions, p)
		}
		return partitions
	})
	next.Configs, next.Link = image.FollowConfigs(topic.Configs, topic.Link.Configs, wanted.Copied), new(*topic.Link)
	next.Link.Configs, next.Link.SourceID = wanted.Copied, cmp.Or(topic.Link.SourceID, wanted.SourceID)
	next.Link.Revision, t.delta.LinksChanged = t.index, true
	for i := len(topic.Partitions); i < len(next.Partitions); i++ {
		t.setPartition(next, i)
	}
	t.setTopic(next)
	return next
}
