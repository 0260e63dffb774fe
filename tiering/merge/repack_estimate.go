package merge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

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

// PackEstimate is the expected effect of packing a topic.
type PackEstimate struct {
	Objects     int64
	Bytes       int64 // the current total size of the objects
	PackedBytes int64 // the estimated total size after packing
	ReadBytes   int64 // the estimated size of the objects that packing rewrites
	PlainBytes  int64 // their size after unpacking, by which reads are divided into requests
}

// Requests estimates the read and write requests of packing. Each object is read with its tail in parts, and written
// in parts with two objects of the manifest.
func (e PackEstimate) Requests() (reads, writes float64) {
	const readBytes, partBytes = 2 << 20, 16 << 20
	objects := float64(e.Objects) * float64(e.ReadBytes) / float64(max(e.Bytes, 1))
	written := e.ReadBytes - (e.Bytes - e.PackedBytes)
	return 2*objects + float64(e.PlainBytes)/readBytes, 3*objects + float64(max(written, 0))/partBytes
}

// Estimate predicts a topic's packed size by compressing evenly spaced sample chunks. It works on any node.
func (r *Repacker) Estimate(ctx context.Context, topic *image.Topic) (estimate PackEstimate, err error) {
	for _, partition := range topic.Partitions {
		if partition.Tier != nil {
			estimate.Objects += partition.Tier.Segments
			estimate.Bytes += partition.Tier.Bytes
		}
	}
	effects, chunks := make([]effect, samples), new(sync.Map)
	group, ctx := errgroup.WithContext(objectstore.WithFlow(ctx, packFlow{}))
	group.SetLimit(sampleRequests)
	next, passed := 0, 0.0
	for number, partition := range topic.Partitions {
		if partition.Tier == nil || partition.Tier.Bytes == 0 {
			continue
		}
		size := float64(partition.Tier.Bytes) / float64(estimate.Bytes)
		for ; next < samples && (float64(next)+0.5)/samples < passed+size; next++ {
			result, at := &effects[next], ((float64(next)+0.5)/samples-passed)/size
			group.Go(func() (err error) {
				*result, err = r.sample(ctx, kafka.TopicIDPartition{ID: topic.ID, Partition: int32(number)}, at, chunks)
				return err
			})
		}
		passed += size
	}
	if err := group.Wait(); err != nil {
		return PackEstimate{}, fmt.Errorf("sample the objects of topic %s: %w", topic.Name, err)
	}
	estimate.PackedBytes = estimate.Bytes
	for _, one := range effects {
		if one.saved > 0 {
			estimate.ReadBytes += estimate.Bytes / samples
			estimate.PlainBytes += int64(one.plain * float64(estimate.Bytes) / samples)
			estimate.PackedBytes -= int64(one.saved * float64(estimate.Bytes) / samples)
		}
	}
	return estimate, nil
}

// effect has the bytes that packing saves, and those that it unpacks, for each stored byte.
type effect struct{ saved, plain float64 }

// sample returns the effect of packing on one chunk. at is the chunk's relative position, from 0 to 1, in the
// partition's stored bytes. chunks has the results of the estimate's other samples, which in a small topic often fall
// into the same chunk.
func (r *Repacker) sample(ctx context.Context, tp kafka.TopicIDPartition, at float64, chunks *sync.Map) (
	effect, error,
) {
	tree, err := r.options.Manifests.Get(ctx, tp)
	if err != nil {
		return effect{}, err
	}
	columns := r.options.Packer.InColumns(tp.ID)
	entry, at, err := locate(ctx, tree, at)
	if err != nil || entry.DataBytes == 0 || !entry.CanBePacked(columns) {
		return effect{}, err
	}
	position := min(int64(at*float64(entry.DataBytes)), entry.DataBytes-1)
	position -= position % segment.DefaultChunkBytes
	once, _ := chunks.LoadOrStore(fmt.Sprint(tree.Key(entry), position), sync.OnceValues(func() (effect, error) {
		chunk, before, err := r.read(ctx, tree, entry, position)
		if err != nil || chunk == nil {
			return effect{}, err
		}
		stored, err := r.codec.StoredSize(ctx, chunk, columns)
		if entry.IsPacked() && int64(stored) > before-before/32 {
			return effect{}, err // the chunk stays as it is
		}
		data := float64(entry.ObjectBytes-int64(entry.TailBytes)) / float64(entry.ObjectBytes)
		plain := float64(entry.DataBytes) / float64(entry.ObjectBytes)
		return effect{saved: (1 - float64(stored)/float64(before)) * data, plain: plain}, err
	}))
	return once.(func() (effect, error))()
}

// read returns the plain chunk of a segment that has a position, and its stored size. The chunk is nil if the object
// cannot be read: packing skips and reports such an object.
func (r *Repacker) read(ctx context.Context, tree *manifest.Tree, entry command.SegmentEntry, position int64) (
	chunk []byte, storedBytes int64, err error,
) {
	key := tree.Key(entry).String()
	tail, err := segment.ReadTail(ctx, r.options.Bucket, key, entry.ObjectBytes, entry.TailBytes)
	if err == nil && position < tail.DataBytes {
		position -= position % tail.ChunkBytes
		chunk, storedBytes = make([]byte, min(tail.ChunkBytes, tail.DataBytes-position)), tail.StoredSizeAt(position)
		err = r.codec.Read(ctx, r.options.Bucket, key, tail, position, chunk)
	}
	if errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrArchived) || segment.IsCorrupt(err) {
		return nil, 0, nil
	}
	return chunk, storedBytes, err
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
