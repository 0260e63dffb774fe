package erase

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/watchdog"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/rewrite"
	"github.com/firnlog/firn/tiering/segment"
)

// deleteOrphans deletes the objects of a partition that are in no manifest and have an erased record: those of failed
// uploads, and the garbage of clusters from which the topic was restored. No such object can still be committed,
// because no log has such a record any more.
func (c controllerRole) deleteOrphans(ctx context.Context, e *image.Erasure, partition int32,
	list func() (*keylist.List, error),
) error {
	orphans, reserved, err := c.findOrphans(ctx, e, partitionOf(e, partition))
	if err != nil || len(orphans) == 0 {
		return err
	}
	t := &target{partition: partition, covered: e.Partitions[partition], heavy: c.options.Heavy}
	if t.list, err = list(); err != nil {
		return err
	}
	for _, object := range orphans {
		if !t.list.MayMatch(partition, 0, object.Key.EndOffset) { // its first batch can start below its range
			continue
		}
		t.lost = object.Key.ClusterID != c.options.Metadata.Image().ClusterID
		matches, err := c.hasMatch(ctx, t, object)
		var damaged *rewrite.DamagedError
		if errors.As(err, &damaged) && !slices.Contains(reserved, object.Key.UploadID) &&
			!errors.Is(damaged.Err, objectstore.ErrArchived) { // an archived object is intact, and can be read later
			matches, err = !errors.Is(damaged.Err, objectstore.ErrNotFound), nil
		}
		if matches {
			err = c.deleteOrphan(ctx, e, object.Key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c controllerRole) deleteOrphan(ctx context.Context, e *image.Erasure, key segment.Key) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := c.mayDelete(ctx, e); err != nil {
		return err
	}
	if err := c.checkPins(key.Partition, key.BaseOffset, key.EndOffset); err != nil {
		return err
	}
	if err := c.options.Bucket.Delete(ctx, key.String()); err != nil {
		return fmt.Errorf("delete an unreferenced object: %w", err)
	}
	c.options.Logger.Info("deleted an unreferenced object for an erasure", "erasure", e.ID.Hex(), "object", key.String())
	return nil
}

// findOrphans reads the bucket, the reservations and the manifest in the order in which an upload passes through them.
func (c controllerRole) findOrphans(ctx context.Context, e *image.Erasure, tp kafka.TopicIDPartition) (
	objects []rewrite.Stored, reserved []kafka.UUID, err error,
) {
	ctx, cancel := watchdog.WithTimeout(ctx, listTimeout)
	defer cancel()
	own := c.options.Metadata.Image().ClusterID
	for _, cluster := range e.Origins {
		err := c.options.Bucket.List(ctx, segment.Prefix(cluster, tp), "", func(object objectstore.ObjectInfo) error {
			if key, err := segment.ParseKey(object.Key); err == nil && mayHaveCovered(e, key, own) {
				objects = append(objects, rewrite.Stored{Key: key, Bytes: object.Size})
			}
			return nil
		})
		if err != nil {
			return nil, nil, fmt.Errorf("list the objects of partition %d: %w", tp.Partition, err)
		}
	}
	img, err := c.current(ctx)
	if err != nil || len(objects) == 0 || !img.Retains(tp.ID) {
		return objects, nil, err
	}
	if reserved, err = c.options.Reserved(tp); err != nil {
		return nil, nil, err
	}
	listed, err := c.listed(ctx, tp)
	return slices.DeleteFunc(objects, func(o rewrite.Stored) bool { return listed[o.Key] }), reserved, err
}

// listed returns the keys of a partition's remote segments.
func (c controllerRole) listed(ctx context.Context, tp kafka.TopicIDPartition) (map[segment.Key]bool, error) {
	c.options.Tier.Manifests().Forget(tp)
	tree, err := c.options.Tier.Manifests().Get(ctx, tp)
	if err != nil {
		return nil, err
	}
	keys := map[segment.Key]bool{}
	for entry, err := range tree.Segments(ctx, tree.Start, math.MaxInt64) {
		if err != nil {
			return nil, err
		}
		keys[tree.Key(entry)] = true
	}
	return keys, nil
}
