package restore

import (
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	plan "github.com/firnlog/firn/tiering/restore"
)

// maxRestored limits the partitions, or attached topics, that one metadata command restores. A partition with a full
// manifest takes about 12 KB.
const maxRestored = 256

// restoreTopic restores one topic. It creates a tiered topic's logs before its metadata, which is safe if interrupted:
// the next start sets aside logs without a topic, whereas a topic without logs would get empty ones that lack the
// restored state.
func (r *restoration) restoreTopic(ctx context.Context, b *base.Base, topic *plan.Topic) error {
	if !breakage.RegistryNoIDGap {
		r.plan.SkipSchemaIDs(topic)
	}
	if !topic.Tiered {
		return r.createTopic(ctx, b, topic)
	}
	done, err := resumeTopic(b.Meta.Image(), topic)
	if err != nil {
		return err
	}
	directories := b.ServingDirectories()
	config := b.LogConfig(b.Meta.Image(), &image.Topic{Name: topic.Name, Configs: topic.Configs})
	for first := done; first < len(topic.Partitions); first += maxRestored {
		part := command.RestoredTopic{
			ID: topic.ID, Name: topic.Name, Configs: topic.Configs, First: int32(first),
			Origins: append(slices.Clone(topic.Origins), r.cluster), ReplicationFactor: wantedReplicas(topic),
		}
		var logs []storage.NewLog
		for i := first; i < min(first+maxRestored, len(topic.Partitions)); i++ {
			directory := directories[i%len(directories)]
			partition := restoredPartition(b.Config.NodeID, directory, &topic.Partitions[i])
			if removed := topic.Partitions[i].Removed; len(removed) > 0 {
				partition.Items = removed
			}
			part.Partitions = append(part.Partitions, partition)
			if partition.Tiered {
				logs = append(logs, restoredLog(topic, int32(i), config, directory))
			}
		}
		for _, created := range b.Logs.CreateAll(logs) {
			if created.Err != nil {
				return created.Err
			}
		}
		if err := restoreTopics(ctx, b, part); err != nil {
			return err
		}
	}
	return nil
}

// resumeTopic returns how many partitions of a topic an interrupted restore has already added. It copies their offsets
// and sizes into topic, because the new plan may differ: the old cluster may have uploaded more since, or the options
// may have changed.
func resumeTopic(img *image.Image, topic *plan.Topic) (int, error) {
	added, found := img.Topic(topic.Name)
	if !found {
		return 0, nil
	}
	if added.ID != topic.ID {
		return 0, fmt.Errorf("the old cluster has replaced it since the interrupted restore: stop that cluster, and "+
			"delete %s in the metadata directory to continue with the earlier topic", base.RestoreTopicMarkName)
	}
	for i := range min(len(added.Partitions), len(topic.Partitions)) {
		if tier, p := added.Partitions[i].Tier, &topic.Partitions[i]; tier != nil {
			p.Start, p.End, p.Ceiling = tier.Start, tier.End, tier.Ceiling
			p.Segments, p.Bytes = tier.Segments, tier.Bytes
		}
	}
	return len(added.Partitions), nil
}

// wantedReplicas returns the topic's target replication factor, or 0 if the one restored replica is enough.
func wantedReplicas(topic *plan.Topic) int16 {
	if topic.ReplicationFactor > 1 {
		return topic.ReplicationFactor
	}
	return 0
}

func restoreTopics(ctx context.Context, b *base.Base, topic command.RestoredTopic) error {
	result, err := b.Meta.Propose(ctx, command.RestoreTopics{Topics: []command.RestoredTopic{topic}})
	if err != nil {
		return err
	}
	return result.([]command.TopicResult)[0].Err
}

func restoredPartition(broker kafka.BrokerID, directory kafka.UUID, from *plan.Partition) command.RestoredPartition {
	return command.RestoredPartition{
		Replicas: []kafka.BrokerID{broker}, Directories: []kafka.UUID{directory}, LeaderEpoch: from.LeaderEpoch,
		Tiered: from.Tiered, Start: from.Start, End: from.End, Version: from.Version,
		Bytes: from.Bytes, Segments: from.Segments, Items: from.Items, Undo: command.Undo(from.Undo),
		Ceiling: from.Ceiling,
	}
}

func restoredLog(topic *plan.Topic, index int32, config storage.Config, directory kafka.UUID) storage.NewLog {
	from := &topic.Partitions[index]
	restored := &storage.RestoredLog{
		Remote:    storage.RemoteRange{StartOffset: from.Start, EndOffset: from.End},
		Epochs:    from.Epochs,
		Producers: from.Producers,
	}
	return storage.NewLog{
		TopicPartition: kafka.TopicPartition{Topic: topic.Name, Partition: index}, TopicID: topic.ID, Config: config,
		Directory: directory, Restored: restored,
	}
}

// createTopic recreates a topic that was not tiered: empty, with its name and settings and a new id.
func (r *restoration) createTopic(ctx context.Context, b *base.Base, topic *plan.Topic) error {
	if added, found := b.Meta.Image().TopicInfo(topic.Name); found { // an interrupted restore has created it
		r.newIDs[topic.ID] = added.ID
		return nil
	}
	r.newIDs[topic.ID] = kafka.NewUUID()
	directories := b.ServingDirectories()
	created := command.NewTopic{
		ID: r.newIDs[topic.ID], Name: topic.Name, Configs: topic.Configs, ReplicationFactor: wantedReplicas(topic),
	}
	for i := range topic.Partitions {
		created.Partitions = append(created.Partitions, command.NewPartition{
			Replicas:    []kafka.BrokerID{b.Config.NodeID},
			Directories: []kafka.UUID{directories[i%len(directories)]},
		})
	}
	result, err := b.Meta.Propose(ctx, command.CreateTopics{Topics: []command.NewTopic{created}})
	if err != nil {
		return err
	}
	return result.([]command.TopicResult)[0].Err
}

// skipUnknownSchemaIDs advances the schema registry's last id further than a recovery normally does, if a checkpoint
// was unreadable. The ids that were assigned up to that checkpoint are unknown, and must not be reused.
func (c *recovery) skipUnknownSchemaIDs() error {
	topic, found := c.left.Image().SchemasTopic(kafka.UUID{})
	if !found || !c.found.SkippedCheckpoint() {
		return nil
	}
	return c.propose(command.AlterConfigs{
		Resource: command.ResourceTopic, Name: topic.Name,
		Ops: []command.ConfigOp{{Name: settings.RegistryLastID, Value: new(plan.PastUnknownSchemaIDs(topic.Configs))}},
	})
}
