package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/tiering/checkpoint"
	plan "github.com/firnlog/firn/tiering/restore"
)

// build makes metadata and logs.
func (r *restoration) build(ctx context.Context) error {
	files := r.files
	files.Registerer = prometheus.NewRegistry() // the metrics of this work are shown nowhere
	files.Restoring, files.NewCluster = true, r.cluster
	building, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	files.Waiting = func(meta *metastore.Store) (end func()) {
		if sharesMetadata(meta.Image(), files.Config.NodeID) { // and would wait for the others for ever
			giveUp(fmt.Errorf("node %d belongs to a cluster of several nodes, but individual topics can be restored only into "+
				"a single-node cluster: restore them into other directories", files.Config.NodeID))
		}
		return func() {}
	}
	parts := lifecycle.New(files.Logger)
	if err := r.buildOn(building, parts, files); err != nil {
		if cause := context.Cause(building); cause != nil && ctx.Err() == nil {
			err = cause
		}
		return errors.Join(err, parts.Stop(context.WithoutCancel(ctx)))
	}
	return parts.Stop(ctx)
}

// sharesMetadata tells whether other nodes than this one ought to vote on its metadata.
func sharesMetadata(img *image.Image, node kafka.BrokerID) bool {
	return slices.ContainsFunc(img.Voters, func(voter image.Voter) bool { return voter.ID != node })
}

func (r *restoration) buildOn(ctx context.Context, parts *lifecycle.Parts, files base.Options) error {
	b, err := base.Open(ctx, parts, files)
	if err != nil {
		return err
	}
	parts.Run("logs", b.Logs.Run)
	if err := r.checkTarget(b.Meta.Image()); err != nil {
		return err
	}
	if err := r.checkLevel(b.Meta.Image()); err != nil {
		return err
	}
	if err := r.checkErasures(b.Meta.Image()); err != nil {
		return err
	}
	for _, step := range []func() error{
		func() error { return r.checkOwnBucket(ctx, b) },
		func() error { return r.claim(ctx) },
		func() error { return r.discardAttempt(ctx, b) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	if err := b.Register(ctx, nil); err != nil {
		return err
	}
	if err := r.restoreSettings(ctx, b); err != nil {
		return err
	}
	if err := r.restoreDeleted(ctx, b); err != nil {
		return err
	}
	for i := range r.plan.Topics {
		err := r.restoreTopic(ctx, b, &r.plan.Topics[i])
		if err == nil {
			err = r.restoreTopicLink(ctx, b, &r.plan.Topics[i])
		}
		if err != nil {
			return fmt.Errorf("restore topic %s: %w", r.plan.Topics[i].Name, err)
		}
	}
	for _, a := range r.plan.Attachments {
		if err := restoreAttachment(ctx, b, a); err != nil {
			return fmt.Errorf("restore the attachment of cluster %s: %w", a.Cluster.Hex(), err)
		}
	}
	if err := r.restoreLinks(ctx, b); err != nil {
		return err
	}
	return r.restoreErasures(ctx, b)
}

// checkTarget tells whether the cluster in the directories can take what is to come.
func (r *restoration) checkTarget(img *image.Image) error {
	r.cluster = img.ClusterID
	if r.cluster == r.plan.Cluster {
		return fmt.Errorf("the directories already belong to cluster %s: there is nothing to restore; start it with `firn "+
			"serve`", r.cluster.Hex())
	}
	for i := range r.plan.Topics {
		topic := &r.plan.Topics[i]
		if err := checkDetached(img, append([]kafka.UUID{r.plan.Cluster}, topic.Origins...)); err != nil {
			return err
		}
		if _, exists := img.Topic(topic.Name); exists {
			return fmt.Errorf("topic %s already exists on this node: delete it first, or restore into other directories",
				topic.Name)
		}
		if _, exists := img.TopicByID(topic.ID); exists {
			return fmt.Errorf("topic %s already exists on this node under another name", topic.Name)
		}
		// This node may have added, rewritten or erased records since, which the old checkpoint does not know.
		if deleted, exists := img.Deleted(topic.ID); exists {
			return fmt.Errorf("topic %s was already restored to this node and then deleted: start the node and bring it "+
				"back with `firn undo topic %s`", topic.Name, deleted.Topic.Name)
		}
	}
	return nil
}

// maxPlans bounds how often the plan is made anew because the old cluster, which ought to be dead, goes on writing.
const maxPlans = 3

// claim takes over the old cluster's part of the bucket, and makes the plan anew if it has written since: what it wrote
// last is what counts, and from here on it writes no further checkpoint.
func (r *restoration) claim(ctx context.Context) error {
	bucket, now := r.bucket, time.Now()
	owns, err := plan.Succession{Into: r.cluster, TakeOver: r.options.TakeOver}.Check(ctx, bucket, r.plan)
	switch {
	case err != nil || owns:
	case r.options.TakeOver.IsZero():
		err = checkpoint.Take(ctx, bucket, r.plan.Cluster, r.cluster, now)
	default:
		err = checkpoint.Replace(ctx, bucket, r.plan.Cluster, r.options.TakeOver, r.cluster, now)
	}
	if err != nil {
		return err
	}
	r.options.Cluster = r.plan.Cluster // it has an owner now, and so would not be found without being named
	for range maxPlans {
		newest, err := checkpoint.NewestKey(ctx, bucket, r.plan.Cluster)
		if err != nil || newest == r.plan.NewestKey {
			return err
		}
		if err := r.makePlan(ctx); err != nil {
			return err
		}
	}
	return fmt.Errorf("cluster %s is still writing checkpoints: stop it", r.plan.Cluster.Hex())
}

// levels returns the feature level of the old cluster, and the highest one that this program offers.
func (r *restoration) levels() (level, known int16) {
	return levelOf(r.plan.Checkpoint.FeatureLevel, r.plan.Topics), knownLevel(r.files.Features)
}

func knownLevel(features []command.FeatureRange) int16 {
	for _, feature := range features {
		if feature.Name == command.Feature {
			return feature.Max
		}
	}
	return 0
}

// levelOf returns the feature level of a checkpoint, or a higher one if later uploads show that it was raised.
func levelOf(checkpointed int16, topics []plan.Topic) int16 {
	for i := range topics {
		for j := range topics[i].Partitions {
			if command.HasPacked(topics[i].Partitions[j].Items) {
				return max(checkpointed, command.Level3)
			}
		}
	}
	return checkpointed
}

// checkLevel rejects a restore that would show deleted records again, or that could not store packed objects.
func (r *restoration) checkLevel(target *image.Image) error {
	level, known := r.levels()
	switch {
	case level < command.Level3:
		return nil
	case known < command.Level3:
		return fmt.Errorf("the cluster in the bucket is at feature level %d, but this release offers only level %d: "+
			"restore it with a newer release", level, known)
	case r.existing && target.FeatureLevel(command.Feature) < command.Level3:
		return fmt.Errorf("the cluster in the bucket is at feature level %d, but this node is at level %d: start "+
			"the node, run `%s` and stop it again, or restore into other directories", level,
			target.FeatureLevel(command.Feature), command.RaiseCommand(command.Level3))
	}
	return nil
}

// maxRestored is how many partitions one command restores: with a full manifest each has a dozen kilobytes.
const maxRestored = 256

// restoreTopic makes the logs of a topic and then the topic: logs without a topic are put aside by the next start,
// while a topic without its logs would get new ones that know nothing of what came before.
func (r *restoration) restoreTopic(ctx context.Context, b *base.Base, topic *plan.Topic) error {
	if !breakage.RegistryNoIDGap {
		topic.Configs = settings.SkipRegistryIDs(topic.Configs)
	}
	if !topic.Tiered {
		return r.createTopic(ctx, b, topic)
	}
	if link := r.plan.TopicLinks[topic.ID]; r.existing && (link == nil || link.Is(image.LinkOpen)) {
		for i := range topic.Partitions {
			topic.Partitions[i].Producers = withoutSharedIDs(topic.Partitions[i].Producers)
		}
	}
	directories := b.ServingDirectories()
	config := b.LogConfig(b.Meta.Image(), &image.Topic{Name: topic.Name, Configs: topic.Configs})
	for first := 0; first < len(topic.Partitions); first += maxRestored {
		part := command.RestoredTopic{
			ID: topic.ID, Name: topic.Name, Configs: topic.Configs, First: int32(first),
			Origins: append(slices.Clone(topic.Origins), r.cluster), ReplicationFactor: wantedReplicas(topic),
		}
		var logs []storage.NewLog
		for i := first; i < min(first+maxRestored, len(topic.Partitions)); i++ {
			directory := directories[i%len(directories)]
			part.Partitions = append(part.Partitions, restoredPartition(b.Config.NodeID, directory, &topic.Partitions[i]))
			if part.Partitions[i-first].Tiered {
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

// withoutSharedIDs removes the producers of range 0 from a snapshot. The node may have given their ids to producers of
// its own, whose first batches would be acknowledged as retries and not stored. An open transaction must still end.
func withoutSharedIDs(snapshot []byte) []byte {
	entries, err := storage.ParseProducerSnapshot(snapshot)
	if err != nil { // there is none
		return snapshot
	}
	return storage.AppendProducerSnapshot(nil, slices.DeleteFunc(entries, func(e storage.SnapshotEntry) bool {
		return image.ProducerIDRange(e.ProducerID) == 0 && e.TxnFirstOffset < 0
	}))
}

// wantedReplicas is how many replicas a topic ought to have, if those are more than the one that it gets here.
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

// createTopic makes a topic that had nothing in the bucket: with its settings, and anew, as another topic of that name.
func (r *restoration) createTopic(ctx context.Context, b *base.Base, topic *plan.Topic) error {
	directories := b.ServingDirectories()
	created := command.NewTopic{
		ID: r.newTopicID(topic.ID), Name: topic.Name, Configs: topic.Configs, ReplicationFactor: wantedReplicas(topic),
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
