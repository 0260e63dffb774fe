package convert

import (
	"context"
	"errors"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/merge"
	"github.com/firnlog/firn/tiering/pack"
	"github.com/firnlog/firn/tiering/restore"
	"github.com/firnlog/firn/tiering/rewrite"
	"github.com/firnlog/firn/tiering/upload"
)

// manifestCacheBytes is the cache size for the few manifest objects that are read to find a transaction's outcome.
const manifestCacheBytes = 16 << 20

// newUploader returns an uploader that uses a restore plan in place of the cluster's metadata.
func newUploader(options Options, plan *restore.Plan) *upload.Uploader {
	metadata, layers := newPlanned(plan), plan.Layers()
	uploader := upload.New(upload.Options{
		Logger: options.Logger, ClusterID: plan.Cluster, Bucket: options.Bucket, Metadata: metadata,
		NewUploadID: kafka.NewUUID, Now: time.Now, Deadline: uploadDeadline,
		Packer: pack.New(pack.Options{
			Logger: options.Logger, Image: metadata.Image, Now: time.Now, FS: options.FS, Dir: options.Dir,
			Layers: func(*image.Image) settings.BrokerLayers { return layers },
			// The restored cluster will merge small objects, so keep them out of storage classes with a minimum storage
			// duration.
			WillMerge: func(cfg *settings.TopicConfig, entry command.SegmentEntry) bool {
				return merge.WillReplace(cfg, options.MergeBytes, entry)
			},
		}),
	})
	uploader.SetOutcomes(rewrite.New(rewrite.Options{
		Logger: options.Logger, ClusterID: plan.Cluster, Bucket: options.Bucket, Metadata: metadata,
		Manifests: manifest.New(manifest.Options{
			Source: metadata, Bucket: options.Bucket, ClusterID: plan.Cluster, CacheBytes: manifestCacheBytes,
		}),
	}).WasCommitted)
	uploader.SetCommits(commitsOf(plan.Backup.Point))
	return uploader
}

// commitsOf returns a function that selects the open transactions to commit: those that the restore point lists in
// Committing. It selects none in a partition whose entry has a Problem, because the open transaction there may be a
// different or incomplete one.
func commitsOf(point *backup.Point) upload.Commits {
	return func(_ context.Context, id kafka.TopicIDPartition, open map[int64]int16, _ bool) (map[int64]int16, error) {
		commits := map[int64]int16{}
		for _, producer := range point.Committing {
			if epoch, isOpen := open[producer.ID]; isOpen && epoch <= producer.Epoch && point.Entry(id).Problem == "" {
				commits[producer.ID] = producer.Epoch
			}
		}
		return commits, nil
	}
}

// planned presents the partitions being converted as read-only metadata.
type planned struct {
	image *image.Image
	items map[kafka.TopicIDPartition][]command.Item
}

func newPlanned(plan *restore.Plan) *planned {
	m, topics := &planned{items: map[kafka.TopicIDPartition][]command.Item{}}, map[*restore.Topic]*image.Topic{}
	for _, c := range plan.Backup.Conversions {
		if topics[c.Topic] == nil {
			topic := &image.Topic{ID: c.Topic.ID, Name: c.Topic.Name, Configs: c.Topic.Configs, Origins: c.Topic.Origins}
			for range c.Topic.Partitions {
				topic.Partitions = append(topic.Partitions, &image.Partition{Leader: kafka.NoBroker})
			}
			topics[c.Topic] = topic
		}
		p := &c.Topic.Partitions[c.Entry.Partition.Partition]
		topics[c.Topic].Partitions[c.Entry.Partition.Partition].Tier = &image.TierState{
			Start: p.Start, End: c.RemoteEnd, Version: p.Version, Segments: p.Segments, Bytes: p.Bytes,
		}
		m.items[c.Entry.Partition] = p.Items
	}
	m.image = image.Empty().With(func(next *image.Image) { next.ClusterID = plan.Cluster })
	for _, topic := range topics {
		m.image = m.image.WithTopic(topic)
	}
	return m
}

func (m *planned) Image() *image.Image { return m.image }

func (m *planned) Items(id kafka.TopicIDPartition) (*image.TierState, []command.Item, error) {
	partition, found := m.image.PartitionByID(id)
	if !found {
		return nil, nil, kafka.UnknownTopicID
	}
	return partition.Tier, m.items[id], nil
}

func (*planned) Propose(context.Context, command.Command) (any, error) {
	return nil, errors.ErrUnsupported
}

func (*planned) ElapsedMs() int64 { return 0 }

func (*planned) WaitReady(context.Context) error { return nil }
