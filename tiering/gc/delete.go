package gc

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/segment"
)

// maxBatch is the maximum number of keys in one S3 delete request. It also limits the deletions recorded in one
// metadata command.
const maxBatch = 1000

// stages is the order in which the objects of a manifest subtree are deleted: segments, then the leaves that list them,
// then manifest nodes.
var stages = [...]segment.Kind{segment.KindSegment, segment.KindLeaf, segment.KindNode}

// found is garbage of one partition that may be deleted now.
type found struct {
	partition kafka.TopicIDPartition
	// Object keys, deleted in index order; those of an expired manifest subtree are indexed like stages, and all others
	// are in keys[0].
	keys      [len(stages)][]string
	collected []command.CollectedObject // the garbage entries to remove from the metadata afterwards
	uploads   []kafka.UUID              // ids of the expired upload reservations that the listing searched for
	// expired has the offsets in which segments were found by listing, under the prefixes of clusters. A segment that is
	// missing from the bucket is not among keys, but may have an index.
	expired  offsets
	clusters []kafka.UUID
}

// offsets is the range [from, to).
type offsets struct{ from, to int64 }

func (r offsets) contains(key segment.Key) bool {
	return r.from <= key.BaseOffset && key.EndOffset <= r.to
}

// deleteFound deletes the given garbage. It combines partitions into batches, to save delete requests and metadata
// commands.
func (c *Collector) deleteFound(ctx context.Context, all iter.Seq2[found, error]) error {
	var batch []found
	size := 0
	for f, err := range all {
		if err != nil {
			if err := c.skip(ctx, err); err != nil {
				return err
			}
			continue
		}
		batch, size = append(batch, f), size+max(len(f.keys[0]), len(f.collected), 1)
		if size >= maxBatch {
			if err := c.deleteBatch(ctx, batch); err != nil {
				return err
			}
			batch, size = nil, 0
		}
	}
	return c.deleteBatch(ctx, batch)
}

// deleteBatch deletes a batch of garbage, and skips the partitions that fail. It returns an error only if all further
// deletions would fail too.
func (c *Collector) deleteBatch(ctx context.Context, batch []found) error {
	err := c.deleteTogether(ctx, batch)
	if err == nil || c.allFail(ctx) {
		return err
	}
	// Retry each partition separately, so that one failing prefix does not block the others.
	byPartition := map[kafka.TopicIDPartition][]found{}
	for _, f := range batch {
		byPartition[f.partition] = append(byPartition[f.partition], f)
	}
	for _, own := range byPartition {
		if len(byPartition) > 1 {
			err = c.deleteTogether(ctx, own)
		}
		if err := c.skip(ctx, err); err != nil {
			return err
		}
	}
	return nil
}

func (c *Collector) deleteTogether(ctx context.Context, batch []found) error {
	// Delete the indexes first, because a retry may find them only through their segments.
	indexes, err := c.findIndexes(ctx, batch)
	if err == nil {
		err = c.deleteAll(ctx, indexes)
	}
	if err != nil {
		return err
	}
	for stage := range stages {
		var keys []string
		for _, f := range batch {
			keys = append(keys, f.keys[stage]...)
		}
		if err := c.deleteAll(ctx, keys); err != nil {
			return err
		}
	}
	var collected []command.CollectedObject
	for _, f := range batch {
		collected = append(collected, f.collected...)
		for _, upload := range f.uploads {
			c.listed[upload] = true
		}
	}
	for some := range slices.Chunk(collected, maxBatch) {
		if err := c.forget(ctx, command.Collected{Objects: some}); err != nil {
			return err
		}
	}
	return nil
}

func (c *Collector) deleteAll(ctx context.Context, keys []string) error {
	for some := range slices.Chunk(keys, maxBatch) {
		if err := c.delete(ctx, some); err != nil {
			return err
		}
	}
	return nil
}

// delete deletes up to maxBatch objects, after checking that the cluster still owns the bucket and that this node is
// still the controller.
func (c *Collector) delete(ctx context.Context, keys []string) error {
	if err := c.checkClaim(ctx); err != nil {
		return err
	}
	if err := c.checkControllerTerm(); err != nil {
		return err
	}
	c.metrics.requests.Inc()
	if err := c.options.Bucket.Delete(ctx, keys...); err != nil {
		return fmt.Errorf("delete %d objects: %w", len(keys), err)
	}
	c.metrics.deleted.Add(float64(len(keys)))
	for _, key := range keys {
		c.options.Logger.Debug("deleted object", "key", key)
		if c.options.ObjectDeleted != nil {
			c.options.ObjectDeleted(key)
		}
	}
	return nil
}
