package owner

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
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

// Losses compares the objects of every topic with its manifests.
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
