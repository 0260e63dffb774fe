package erase

import (
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// deleteOrphanIndexes deletes the topic's indexes whose segments are in no manifest, since they may have the hash of an
// erased key. It does not depend on firn.index, which may have been removed since they were written.
func (c controllerRole) deleteOrphanIndexes(ctx context.Context, e *image.Erasure) error {
	find := func(ctx context.Context, tp kafka.TopicIDPartition) ([]string, error) {
		return c.findOrphanIndexes(ctx, e, tp)
	}
	for keys, err := range limit.Ordered(ctx, c.listingsWindow(), limit.Each(partitionsOf(e)), find) {
		if err != nil {
			return err
		}
		for some := range slices.Chunk(keys, orphanBatch) {
			if err := c.deleteIndexes(ctx, e, some); err != nil {
				return fmt.Errorf("delete the indexes of old objects: %w", err)
			}
		}
	}
	return nil
}

func (c controllerRole) deleteIndexes(ctx context.Context, e *image.Erasure, keys []string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := c.mayDelete(ctx, e); err != nil {
		return err
	}
	return c.options.Bucket.Delete(ctx, keys...)
}

// findOrphanIndexes lists before it reads the manifest. An index is written only after its segment is committed, so a
// segment that the manifest then lacks has been removed.
func (c controllerRole) findOrphanIndexes(ctx context.Context, e *image.Erasure, tp kafka.TopicIDPartition) (
	orphans []string, err error,
) {
	ctx, cancel := watchdog.WithTimeout(ctx, listTimeout)
	defer cancel()
	var indexed []segment.Key
	for _, cluster := range e.Origins {
		err := c.options.Bucket.List(ctx, segment.IndexPrefix(cluster, tp), "", func(object objectstore.ObjectInfo) error {
			if key, err := segment.ParseIndexKey(object.Key); err == nil {
				indexed = append(indexed, key)
			}
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("list the indexes of partition %d: %w", tp.Partition, err)
		}
	}
	if len(indexed) == 0 {
		return nil, nil
	}
	unlisted, _, err := c.unreferenced(ctx, tp, indexed)
	for _, u := range unlisted {
		orphans = append(orphans, u.Key.IndexKey())
	}
	return orphans, err
}
