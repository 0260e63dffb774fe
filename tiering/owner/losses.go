package owner

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Losses are what an adoption gives up.
type Losses struct {
	// Missing are the offsets whose remote segments the metadata lists and the bucket lacks.
	Missing []Range `json:"missing"`
	// Abandoned are the offsets that another copy of the cluster has uploaded.
	Abandoned []Range `json:"abandoned"`
}

// Range is the offsets [Start, End) of a partition.
type Range struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"start_offset"`
	End       int64  `json:"end_offset"`
}

// manifestCacheBytes holds the parts of the manifest that is being walked.
const manifestCacheBytes = 16 << 20

// Losses compares the objects of every topic with its manifests.
func (a *Adoption) Losses(ctx context.Context) (Losses, error) {
	losses, c := Losses{Missing: []Range{}, Abandoned: []Range{}}, a.checker
	if a.Stop == nil && !a.Pending {
		return losses, nil
	}
	manifests := manifest.New(manifest.Options{
		Source: c.metadata, Bucket: c.bucket, ClusterID: c.cluster, CacheBytes: manifestCacheBytes,
	})
	topics := ownTopics(c.metadata.Image())
	for _, topic := range topics {
		missing, err := c.missingRanges(ctx, manifests, topic)
		if err != nil {
			return losses, err
		}
		losses.Missing = append(losses.Missing, missing...)
	}
	if a.Pending && a.verdict.adoption.Adoption.Ahead || a.Stop != nil && a.Stop.Cause == Ahead {
		abandoned, err := c.abandonedRanges(ctx, topics)
		if err != nil {
			return losses, err
		}
		losses.Abandoned = append(losses.Abandoned, abandoned...)
	}
	for _, ranges := range [][]Range{losses.Missing, losses.Abandoned} {
		slices.SortStableFunc(ranges, func(a, b Range) int {
			return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
		})
	}
	return losses, nil
}

func (c *checker) missingRanges(ctx context.Context, manifests *manifest.Manifests, topic *image.Topic) (
	missing []Range, err error,
) {
	if !topic.HasRemoteSegments() {
		return nil, nil
	}
	present := map[kafka.UUID]bool{} // by upload id
	for origin := range topic.Origin() + 1 {
		prefix := segment.TopicPrefix(topic.OriginID(c.cluster, origin), topic.ID)
		if err := c.bucket.List(ctx, prefix, "", func(object objectstore.ObjectInfo) error {
			if key, err := segment.ParseKey(object.Key); err == nil {
				present[key.UploadID] = true
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	for i, partition := range topic.Partitions {
		if partition.Tier == nil {
			continue
		}
		items, err := c.missingItems(ctx, manifests, kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}, present)
		if err != nil {
			return nil, err
		}
		for _, item := range items {
			next := Range{topic.Name, int32(i), max(item.BaseOffset, partition.Tier.Start), item.EndOffset}
			if last := len(missing) - 1; last >= 0 && missing[last].Partition == next.Partition &&
				missing[last].End >= next.Start {
				missing[last].End = next.End
			} else {
				missing = append(missing, next)
			}
		}
	}
	return missing, nil
}

// missingItems returns the items of a manifest whose objects are not present, in order. In a deleted topic it does not
// open sealed parts.
func (c *checker) missingItems(
	ctx context.Context, manifests *manifest.Manifests, tp kafka.TopicIDPartition, present map[kafka.UUID]bool,
) (missing []command.Summary, err error) {
	note := func(item command.Item) {
		if s := item.Summary(); !present[s.UploadID] {
			missing = append(missing, s)
		}
	}
	if _, deleted := c.metadata.Image().Deleted(tp.ID); deleted {
		_, items, err := c.metadata.Items(tp)
		for _, item := range items {
			note(item)
		}
		return missing, err
	}
	tree, err := manifests.Get(ctx, tp)
	if err != nil {
		return nil, err
	}
	for item, err := range tree.Walk(ctx, tree.Start, tree.End) {
		switch {
		case err == nil:
			note(item)
		case !present[item.Summary().UploadID]: // it is already noted
		case segment.IsCorrupt(err):
			missing = append(missing, item.Summary())
		default:
			return nil, err
		}
	}
	return missing, nil
}

// abandonedRanges also covers the topics that only the newest checkpoint has.
func (c *checker) abandonedRanges(ctx context.Context, topics []*image.Topic) (abandoned []Range, err error) {
	newest, err := checkpoint.Read(ctx, c.bucket, c.cluster)
	if err != nil && !errors.Is(err, checkpoint.ErrNone) {
		return nil, err
	}
	if err == nil {
		for _, topic := range newest.Topics {
			if !slices.ContainsFunc(topics, func(own *image.Topic) bool { return own.ID == topic.ID }) {
				topics = append(topics, &image.Topic{ID: topic.ID, Name: topic.Name})
			}
		}
	}
	for _, topic := range topics {
		byPartition := map[int32]Range{}
		if err := c.listBeyond(ctx, topic, func(key segment.Key) {
			partition := key.Partition.Partition
			found, known := byPartition[partition]
			if !known { // the listing is in the order of offsets
				found = Range{Topic: topic.Name, Partition: partition, Start: max(key.BaseOffset, remoteEnd(topic, partition))}
			}
			found.End = max(found.End, key.EndOffset)
			byPartition[partition] = found
		}); err != nil {
			return nil, err
		}
		abandoned = slices.AppendSeq(abandoned, maps.Values(byPartition))
	}
	return abandoned, nil
}
