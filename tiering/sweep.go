package tiering

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/cache"
)

// sweepInterval is the interval at which cached objects that no manifest lists any more are evicted. It is also the
// timeout of one sweep.
const sweepInterval = 30 * time.Second

// sweepCache periodically evicts cached objects that no manifest lists, until ctx ends. It compares state instead of
// following changes, so it also finds objects deleted while the node was down or a chunk was being written.
func (m *Manager) sweepCache(ctx context.Context) {
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	var checked map[cache.Object]int64
	for {
		select {
		case <-ticker.C:
		case <-m.sweepNow:
		case <-ctx.Done():
			return
		}
		checked = m.sweep(ctx, checked)
	}
}

// sweep evicts the cached objects that no manifest lists. It returns the tier state version at which each remaining
// object was confirmed. Passing that as before lets the next sweep skip unchanged partitions.
func (m *Manager) sweep(ctx context.Context, before map[cache.Object]int64) map[cache.Object]int64 {
	ctx, cancel := context.WithTimeout(ctx, sweepInterval) // checking a manifest may require reads from the bucket
	defer cancel()
	img := m.options.Metadata.Image()
	checked, gone := map[cache.Object]int64{}, map[cache.Object]struct{}{}
	objects := m.options.Cache.Objects()
	maps.Copy(objects, m.reader.Objects())
	for object := range objects {
		partition, found := img.PartitionByID(object.Partition)
		if !found || partition.Tier == nil || object.EndOffset <= partition.Tier.Start {
			gone[object] = struct{}{}
			continue
		}
		if version, known := before[object]; !known || version != partition.Tier.Version {
			listed, err := m.lists(ctx, object)
			if err != nil {
				continue // the next pass tries again
			}
			if !listed {
				gone[object] = struct{}{}
				continue
			}
		}
		checked[object] = partition.Tier.Version
	}
	m.reader.Drop(gone)
	m.options.Cache.Drop(gone)
	return checked
}

// lists reports whether the partition's manifest still lists object. Compaction or a merge may have replaced it.
func (m *Manager) lists(ctx context.Context, object cache.Object) (bool, error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	tree, err := m.manifests.Get(ctx, object.Partition)
	if err != nil {
		return false, err
	}
	entry, found, err := tree.Find(ctx, object.EndOffset-1)
	return found && entry.UploadID == object.Upload, err
}

// PurgeCaches deletes the given topics' cached chunks whose objects are no longer in a manifest. It returns an error
// whenever it finds such chunks, so nil means that none is left, not even in use or being downloaded. It also deletes
// chunks that have no cache.Origin, because their topic is unknown.
func (m *Manager) PurgeCaches(ctx context.Context, topics []kafka.TopicID) error {
	ctx, cancel := context.WithTimeout(ctx, sweepInterval)
	defer cancel()
	// List the memory cache before the disk cache, so that a chunk moving to disk is not missed.
	objects := m.reader.Objects()
	files, err := m.options.Cache.Files()
	if err != nil {
		return err
	}
	maps.Copy(objects, files)
	for object := range objects {
		keep := !object.Partition.ID.IsZero() && !slices.Contains(topics, object.Partition.ID)
		p, found := m.options.Metadata.Image().PartitionByID(object.Partition)
		if !keep && found && p.Tier != nil && object.EndOffset > p.Tier.Start {
			if keep, err = m.lists(ctx, object); err != nil {
				return err
			}
		}
		if keep {
			delete(objects, object)
		}
	}
	if len(objects) == 0 {
		return nil
	}
	m.reader.Drop(objects)
	m.options.Cache.Drop(objects)
	return errors.New("cached chunks of old objects are not deleted yet; restart the broker if that lasts")
}
