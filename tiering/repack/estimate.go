package repack

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// samples is the number of chunks from which a saving is estimated, whatever the size of the topic.
	samples = 32
	// sampleRequests is how many sample chunks, of 1 MiB each, are read concurrently.
	sampleRequests = 16
)

// Estimate is the expected effect of packing a topic.
type Estimate struct {
	Objects     int64
	Bytes       int64 // the current total size of the objects
	PackedBytes int64 // the estimated total size after packing
}

// Estimate predicts a topic's packed size by compressing evenly spaced sample chunks. It works on any node.
func (r *Repacker) Estimate(ctx context.Context, topic *image.Topic) (estimate Estimate, err error) {
	for _, partition := range topic.Partitions {
		if partition.Tier != nil {
			estimate.Objects += partition.Tier.Segments
			estimate.Bytes += partition.Tier.Bytes
		}
	}
	saved := make([]float64, samples) // fraction of bytes that packing saves, per sample
	group, ctx := errgroup.WithContext(objectstore.WithFlow(ctx, flow{}))
	group.SetLimit(sampleRequests)
	next, passed := 0, 0.0
	for number, partition := range topic.Partitions {
		if partition.Tier == nil || partition.Tier.Bytes == 0 {
			continue
		}
		size := float64(partition.Tier.Bytes) / float64(estimate.Bytes)
		for ; next < samples && (float64(next)+0.5)/samples < passed+size; next++ {
			result, at := &saved[next], ((float64(next)+0.5)/samples-passed)/size
			group.Go(func() (err error) {
				*result, err = r.sample(ctx, kafka.TopicIDPartition{ID: topic.ID, Partition: int32(number)}, at)
				return err
			})
		}
		passed += size
	}
	if err := group.Wait(); err != nil {
		return Estimate{}, fmt.Errorf("sample the objects of topic %s: %w", topic.Name, err)
	}
	estimate.PackedBytes = estimate.Bytes
	for _, share := range saved {
		estimate.PackedBytes -= int64(share * float64(estimate.Bytes) / samples)
	}
	return estimate, nil
}

// sample returns the fraction of bytes that packing saves in one chunk. at is the chunk's relative position, from 0 to
// 1, in the partition's stored bytes.
func (r *Repacker) sample(ctx context.Context, tp kafka.TopicIDPartition, at float64) (float64, error) {
	tree, err := r.options.Manifests.Get(ctx, tp)
	if err != nil {
		return 0, err
	}
	entry, at, err := locate(ctx, tree, at)
	if err != nil || entry.IsPacked() || entry.DataBytes == 0 {
		return 0, err
	}
	position := min(int64(at*float64(entry.DataBytes)), entry.DataBytes-1)
	position -= position % segment.DefaultChunkBytes
	chunk := make([]byte, min(segment.DefaultChunkBytes, entry.DataBytes-position))
	_, err = r.options.Bucket.Get(ctx, tree.Key(entry).String(), position, chunk)
	if errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrArchived) {
		return 0, nil // no saving: packing skips and reports such an object
	}
	if err != nil {
		return 0, err
	}
	stored, err := r.codec.StoredSize(ctx, chunk)
	return (1 - float64(stored)/float64(len(chunk))) * float64(entry.DataBytes) / float64(entry.ObjectBytes), err
}

// locate returns the segment at relative position at (0 to 1) in a manifest's stored bytes, and the corresponding
// relative position within that segment. The entry is zero if the manifest is empty.
func locate(ctx context.Context, tree *manifest.Tree, at float64) (command.SegmentEntry, float64, error) {
	for items := tree.Items(); ; {
		first := slices.IndexFunc(items, func(item command.Item) bool { return item.Summary().EndOffset > tree.Start })
		if first < 0 {
			return command.SegmentEntry{}, 0, nil
		}
		items = items[first:]
		at *= float64(command.Summarize(items).ObjectBytes)
		for len(items) > 1 && at >= float64(items[0].Summary().ObjectBytes) {
			at, items = at-float64(items[0].Summary().ObjectBytes), items[1:]
		}
		at /= float64(max(items[0].Summary().ObjectBytes, 1))
		reference, sealed := items[0].(command.Reference)
		if !sealed {
			return items[0].(command.SegmentEntry), at, nil
		}
		var err error
		if items, err = tree.Open(ctx, reference); err != nil {
			return command.SegmentEntry{}, 0, err
		}
	}
}
