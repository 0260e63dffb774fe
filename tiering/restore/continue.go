package restore

import (
	"context"
	"errors"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Continued is what Continue has found.
type Continued struct {
	Known []Topic
	Added []Topic // of which only the checkpoint knows, or which the metadata has as deleted
	// Deleted are the deleted topics of which the checkpoint knows more than the metadata, and Dropped those that it no
	// longer has.
	Deleted []DeletedTopic
	Dropped []kafka.TopicID
	// The fields below are those of a checkpoint that is newer than the metadata.
	FeatureLevel   int16
	Erasures       []*image.Erasure
	Links          []*image.Link
	LinkStates     map[kafka.TopicID]*image.TopicLink // nil for a topic without a link
	NextProducerID int64
	BrokerConfigs  map[string]map[string]string // by broker id, and "" for the cluster; nil without such a checkpoint
	// Warnings describe the changes that the operator may not expect.
	Warnings []string
}

// Survivor is the metadata that is left.
type Survivor interface {
	manifest.Source
	// DeleteTopic deletes a topic, but not its objects.
	DeleteTopic(id kafka.TopicID, undoable bool) error
}

// Continue finds out what a cluster has in the bucket when it has lost the end of its metadata log: the metadata that
// is left may list less than there is, or what has been replaced since. Where a checkpoint is newer, that counts.
// A topic without tiered partitions is listed only if both the metadata and a newer checkpoint have it.
func Continue(ctx context.Context, bucket objectstore.Bucket, left Survivor, lost []kafka.BrokerID) (
	*Continued, error,
) {
	img := left.Image()
	read, err := checkpoint.Read(ctx, bucket, img.ClusterID)
	if err != nil && !errors.Is(err, checkpoint.ErrNone) {
		return nil, err
	}
	var unknown []checkpoint.Topic
	result, fenced := &Continued{}, fences(img, lost)
	newer := map[kafka.TopicID]*checkpoint.Topic{}
	if err == nil && read.Root.Index > img.Index {
		result.Erasures, result.NextProducerID = read.Erasures, read.Root.NextProducerID
		result.Links, result.LinkStates = read.Links.Links, linkStates(read)
		result.FeatureLevel, result.BrokerConfigs = read.Root.FeatureLevel, newerBrokerConfigs(img, &read.Root)
		if err := result.applyDeletions(left, read); err != nil {
			return nil, err
		}
		img = left.Image()
		for i := range read.Deleted {
			newer[read.Deleted[i].Topic.ID] = &read.Deleted[i].Topic
		}
		for i := range read.Topics {
			newer[read.Topics[i].ID] = &read.Topics[i]
			if _, found := img.TopicByID(read.Topics[i].ID); !found && read.Topics[i].Tiered() {
				unknown = append(unknown, read.Topics[i])
			}
		}
		for deleted := range img.DeletedTopics() {
			if newer[deleted.Topic.ID] == nil && !deleted.Topic.Attached() {
				result.Dropped = append(result.Dropped, deleted.Topic.ID)
			}
		}
		if result.Deleted, err = deletedSince(ctx, bucket, img, read, fenced); err != nil {
			return nil, err
		}
	}
	listed, err := describeKnown(left, newer)
	if err != nil {
		return nil, err
	}
	result.Known, err = continued(ctx, bucket, img.ClusterID, left, listed, fenced)
	if err == nil && len(unknown) > 0 {
		result.Added, err = continued(ctx, bucket, img.ClusterID, read, unknown, nil)
	}
	result.keepTiered(result.Known)
	result.keepTiered(result.Added)
	return result, err
}

// describeKnown returns the topics of the metadata about which the bucket may know more.
func describeKnown(left manifest.Source, newer map[kafka.TopicID]*checkpoint.Topic) ([]checkpoint.Topic, error) {
	var listed []checkpoint.Topic
	for topic := range left.Image().Topics() {
		described, err := describe(left, topic)
		if err != nil {
			return nil, err
		}
		since := newer[topic.ID]
		if since != nil {
			takeNewer(&described, since)
		}
		if (described.Tiered() || since != nil) && !topic.Attached() {
			listed = append(listed, described)
		}
	}
	return listed, nil
}

// takeNewer takes the settings, leader epochs, added partitions and tiered partitions of a newer description. They
// belong together: outdated settings could remove the records that the newer ones kept.
func takeNewer(topic, newer *checkpoint.Topic) {
	topic.Configs = newerConfigs(topic.Configs, newer.Configs)
	for i := range newer.Partitions {
		if i >= len(topic.Partitions) {
			topic.Partitions = append(topic.Partitions, newer.Partitions[i])
		} else if newer.Partitions[i].Tiered {
			topic.Partitions[i] = newer.Partitions[i]
		} else {
			topic.Partitions[i].LeaderEpoch = max(topic.Partitions[i].LeaderEpoch, newer.Partitions[i].LeaderEpoch)
		}
	}
}

func continued(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID, source manifest.Source,
	topics []checkpoint.Topic, fences map[kafka.TopicIDPartition]kafka.LeaderEpoch,
) ([]Topic, error) {
	p := &planner{bucket: bucket, cluster: cluster, plan: &Plan{}, fences: fences}
	p.manifests = manifest.New(manifest.Options{
		Source: source, Bucket: bucket, ClusterID: cluster, CacheBytes: cacheBytes,
	})
	err := p.addTopics(ctx, topics)
	return p.plan.Topics, err
}

// describe gives a topic as a checkpoint would.
func describe(left manifest.Source, topic *image.Topic) (checkpoint.Topic, error) {
	described := checkpoint.Topic{
		ID: topic.ID, Name: topic.Name, Configs: topic.Configs, Origins: topic.Origins,
		Partitions: make([]checkpoint.Partition, len(topic.Partitions)), ReplicationFactor: int16(topic.WantedReplicas()),
	}
	for i := range topic.Partitions {
		to := &described.Partitions[i]
		to.LeaderEpoch = topic.Partitions[i].Epoch
		tier, items, err := left.Items(kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)})
		if err != nil {
			return described, err
		}
		if tier == nil {
			continue
		}
		*to = checkpoint.Partition{
			LeaderEpoch: to.LeaderEpoch, Tiered: true, Start: tier.Start, End: tier.End, Version: tier.Version,
			Segments: tier.Segments, Bytes: tier.Bytes, Items: items, Undo: tier.Undo.Shifted(-left.Image().ElapsedMs),
		}
	}
	return described, nil
}
