package erase

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/rewrite"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// orphanBatch is the maximum number of orphans deleted per request. It is small enough for a directory-backed bucket
	// to finish well within requestTimeout.
	orphanBatch = 100
	// listingsBytes bounds the memory for concurrent partition listings, assuming keyBytes per listed object.
	listingsBytes, keyBytes = 16 << 20, 512
)

// orphan is an object that is in no manifest.
type orphan struct {
	rewrite.Stored
	reserved bool // its upload id is reserved, so the upload may be in progress
	kept     bool // a placeholder in the manifest keeps it, so it may have the only copy of some records
	matches  bool
}

// deleteOrphans deletes the objects that are in no manifest and contain an erased record: leftovers of failed uploads,
// and garbage of the clusters from which the topic was restored. No such object can still be committed, because no log
// contains an erased record any more.
func (c controllerRole) deleteOrphans(ctx context.Context, e *image.Erasure, list func() (*keylist.List, error)) error {
	window := limit.Window[orphan]{
		Items: objectstore.MaxRequests, Bytes: shares * rewrite.ShareBytes,
		Size: func(o orphan) int64 { return scanWeight(o.Bytes * maxPackingRatio) },
	}
	search := func(ctx context.Context, o orphan) (_ orphan, err error) {
		if o.matches, err = c.orphanMatches(ctx, e, o, list); o.matches && o.kept {
			err = fmt.Errorf("the damaged object %s may have erased records, and the only copy of others: restore it, or "+
				"trim the offsets that `firn tier verify` reports", o.Key)
		}
		return o, err
	}
	var doomed []segment.Key
	for o, err := range limit.Ordered(ctx, window, c.orphans(ctx, e), search) {
		if err != nil {
			return cmp.Or(c.deleteObjects(ctx, e, doomed), err)
		}
		if o.matches {
			doomed = append(doomed, o.Key)
		}
		if len(doomed) == orphanBatch {
			if err := c.deleteObjects(ctx, e, doomed); err != nil {
				return err
			}
			doomed = nil
		}
	}
	return c.deleteObjects(ctx, e, doomed)
}

// maxPackingRatio is the compression ratio assumed for an orphan, whose unpacked size is unknown until it is read.
const maxPackingRatio = 64

func partitionsOf(e *image.Erasure) []kafka.TopicIDPartition {
	partitions := make([]kafka.TopicIDPartition, len(e.Partitions))
	for i := range partitions {
		partitions[i] = partitionOf(e, int32(i))
	}
	return partitions
}

// listingsWindow limits the partitions whose objects are listed at a time.
func (c controllerRole) listingsWindow() limit.Window[kafka.TopicIDPartition] {
	return limit.Window[kafka.TopicIDPartition]{
		Items: objectstore.MaxRequests, Bytes: listingsBytes, Size: func(tp kafka.TopicIDPartition) int64 {
			if p, found := c.options.Metadata.Image().PartitionByID(tp); found && p.Tier != nil {
				return p.Tier.Segments * keyBytes
			}
			return 0
		},
	}
}

// orphans lists several partitions at a time, and yields their orphans in order.
func (c controllerRole) orphans(ctx context.Context, e *image.Erasure) iter.Seq2[orphan, error] {
	find := func(ctx context.Context, tp kafka.TopicIDPartition) ([]orphan, error) {
		return c.findOrphans(ctx, e, tp)
	}
	return func(yield func(orphan, error) bool) {
		for found, err := range limit.Ordered(ctx, c.listingsWindow(), limit.Each(partitionsOf(e)), find) {
			if err != nil {
				yield(orphan{}, err)
				return
			}
			for _, o := range found {
				if !yield(o, nil) {
					return
				}
			}
		}
	}
}

// orphanMatches reports whether an orphan contains an erased record, or is corrupt and may contain one. An unreadable
// object that is archived, or whose upload id is still reserved, yields an error instead.
func (c controllerRole) orphanMatches(ctx context.Context, e *image.Erasure, o orphan,
	list func() (*keylist.List, error),
) (matches bool, err error) {
	partition := o.Key.Partition.Partition
	t := &target{
		partition: partition, covered: e.Partitions[partition], heavy: c.options.Heavy,
		lost: o.Key.ClusterID != c.options.Metadata.Image().ClusterID,
	}
	// The object's first batch can start below its base offset.
	if t.list, err = list(); err != nil || !t.list.MayMatch(partition, 0, o.Key.EndOffset) {
		return false, err
	}
	matches, err = c.hasMatch(ctx, t, o.Stored)
	var damaged *rewrite.DamagedError
	if errors.As(err, &damaged) && !o.reserved &&
		!errors.Is(damaged.Err, objectstore.ErrArchived) { // an archived object is intact, and can be read later
		return !errors.Is(damaged.Err, objectstore.ErrNotFound), nil
	}
	return matches, err
}

// deleteObjects deletes the given orphans. It stops with an error at the first pinned object, which it does not delete.
func (c controllerRole) deleteObjects(ctx context.Context, e *image.Erasure, doomed []segment.Key) error {
	if len(doomed) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := c.mayDelete(ctx, e); err != nil {
		return err
	}
	var keys []string
	var pinned error
	for _, key := range doomed {
		if pinned = c.checkPins(key.Partition, key.BaseOffset, key.EndOffset); pinned != nil {
			break
		}
		keys = append(keys, key.String())
	}
	if len(keys) == 0 {
		return pinned
	}
	if err := c.options.Bucket.Delete(ctx, keys...); err != nil {
		return fmt.Errorf("delete unreferenced objects: %w", err)
	}
	for _, key := range keys {
		c.options.Logger.Info("deleted an unreferenced object for an erasure", "erasure", e.ID.Hex(), "object", key)
	}
	return pinned
}

// findOrphans returns a partition's objects that are in no manifest and may hold erased records.
func (c controllerRole) findOrphans(ctx context.Context, e *image.Erasure, tp kafka.TopicIDPartition) (
	objects []orphan, err error,
) {
	ctx, cancel := watchdog.WithTimeout(ctx, listTimeout)
	defer cancel()
	own, sizes := c.options.Metadata.Image().ClusterID, map[segment.Key]int64{}
	var keys []segment.Key
	for _, cluster := range e.Origins {
		err := c.options.Bucket.List(ctx, segment.Prefix(cluster, tp), "", func(object objectstore.ObjectInfo) error {
			if key, err := segment.ParseKey(object.Key); err == nil && mayHaveCovered(e, key, own) {
				keys, sizes[key] = append(keys, key), object.Size
			}
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("list the objects of partition %d: %w", tp.Partition, err)
		}
	}
	unlisted, reserved, err := c.unreferenced(ctx, tp, keys)
	if err != nil {
		return nil, err
	}
	for _, u := range unlisted {
		objects = append(objects, orphan{
			Stored: rewrite.Stored{Key: u.Key, Bytes: sizes[u.Key]}, kept: u.Kept,
			reserved: slices.Contains(reserved, u.Key.UploadID),
		})
	}
	return objects, nil
}

// unreferenced returns those of the keys that are not among a partition's remote segments, and its reserved upload ids.
// Nothing refers to the objects of a topic that is gone for good.
func (c controllerRole) unreferenced(ctx context.Context, tp kafka.TopicIDPartition, keys []segment.Key) (
	unlisted []manifest.Unlisted, reserved []kafka.UUID, err error,
) {
	img, err := c.current(ctx)
	if err != nil || len(keys) == 0 {
		return nil, nil, err
	}
	if !img.Retains(tp.ID) {
		for _, key := range keys {
			unlisted = append(unlisted, manifest.Unlisted{Key: key})
		}
		return unlisted, nil, nil
	}
	if reserved, err = c.options.Reserved(tp); err != nil {
		return nil, nil, err
	}
	c.options.Tier.Manifests().Forget(tp)
	tree, err := c.options.Tier.Manifests().Get(ctx, tp)
	if err == nil {
		unlisted, err = tree.Unreferenced(ctx, keys, tree.Start, math.MaxInt64)
	}
	return unlisted, reserved, err
}
