package owner

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/segment"
)

// Losses lists the records that an adoption abandons.
type Losses struct {
	// Missing are the offsets whose remote segments the metadata lists and the bucket lacks.
	Missing []Range `json:"missing"`
	// Abandoned are the offsets that another copy of the cluster has uploaded. They may include records that this cluster
	// also has, if the other copy merely rewrote their segments.
	Abandoned []Range `json:"abandoned"`
}

// Range is the offsets [Start, End) of a partition.
type Range struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"start_offset"`
	End       int64  `json:"end_offset"`
}

// Losses returns the records that the adoption gives up. It finds them by comparing each topic's objects with its
// manifests.
func (a *Adoption) Losses(ctx context.Context) (Losses, error) {
	losses, c := Losses{Missing: []Range{}, Abandoned: []Range{}}, a.checker
	if a.Stop == nil && !a.Pending {
		return losses, nil
	}
	topics := ownTopics(c.metadata.Image())
	for _, topic := range topics {
		missing, err := c.missingRanges(ctx, topic)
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

func (c *checker) missingRanges(ctx context.Context, topic *image.Topic) (missing []Range, err error) {
	byPartition, err := c.missingItems(ctx, topic)
	for i, items := range byPartition {
		for _, item := range items {
			s := item.Summary()
			next := Range{topic.Name, int32(i), max(s.BaseOffset, topic.Partitions[i].Tier.Start), s.EndOffset}
			if last := len(missing) - 1; last >= 0 && missing[last].Partition == next.Partition &&
				missing[last].End >= next.Start {
				missing[last].End = max(missing[last].End, next.End)
			} else {
				missing = append(missing, next)
			}
		}
	}
	return missing, err
}

// abandonedRanges returns the offsets that another copy of the cluster has uploaded, including those of topics that
// exist only in the bucket's newest checkpoint.
func (c *checker) abandonedRanges(ctx context.Context, topics []*image.Topic) (abandoned []Range, err error) {
	newest, err := checkpoint.Read(ctx, c.bucket, c.cluster)
	if errors.Is(err, checkpoint.ErrNone) {
		newest, err = &checkpoint.Checkpoint{}, nil
	}
	if err != nil {
		return nil, err
	}
	theirs := map[kafka.UUID]bool{} // upload ids listed in the bucket's newest checkpoint
	for _, topic := range newest.Topics {
		if !slices.ContainsFunc(topics, func(own *image.Topic) bool { return own.ID == topic.ID }) {
			topics = append(topics, &image.Topic{ID: topic.ID, Name: topic.Name})
		}
		for _, partition := range topic.Partitions {
			for _, item := range partition.Items {
				theirs[item.Summary().UploadID] = true
			}
		}
	}
	for _, topic := range topics {
		ranges, err := c.foreignRanges(ctx, topic, theirs)
		if err != nil {
			return nil, err
		}
		abandoned = append(abandoned, ranges...)
	}
	return abandoned, nil
}

// foreignRanges returns, for each partition of topic, the offset range spanned by segments that another copy of the
// cluster uploaded. A segment that the manifest does not list could be this cluster's own garbage, so it counts only if
// it ends beyond the remote end, has a newer leader epoch than any in the manifest, or has its upload id in theirs.
func (c *checker) foreignRanges(ctx context.Context, topic *image.Topic, theirs map[kafka.UUID]bool) ([]Range, error) {
	own, lastEpochs, manifests := map[kafka.UUID]bool{}, map[int32]kafka.LeaderEpoch{}, c.manifests()
	for i, partition := range topic.Partitions {
		if partition.Tier == nil {
			continue
		}
		items, err := c.allItems(ctx, manifests, kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)})
		if err != nil {
			return nil, err
		}
		for _, item := range items {
			s := item.Summary()
			own[s.UploadID], lastEpochs[int32(i)] = true, max(lastEpochs[int32(i)], s.LeaderEpoch)
		}
	}
	byPartition := map[int32]Range{}
	err := c.listSegments(ctx, topic, func(key segment.Key) {
		partition := key.Partition.Partition
		tier := tierOf(topic, partition)
		isForeign := key.EndOffset > tier.End || key.LeaderEpoch > lastEpochs[partition] || theirs[key.UploadID]
		if own[key.UploadID] || !isForeign || key.EndOffset <= tier.Start {
			return
		}
		found, known := byPartition[partition]
		if !known {
			found = Range{Topic: topic.Name, Partition: partition, Start: max(key.BaseOffset, tier.Start)}
		}
		found.End = max(found.End, key.EndOffset)
		byPartition[partition] = found
	})
	return slices.Collect(maps.Values(byPartition)), err
}
