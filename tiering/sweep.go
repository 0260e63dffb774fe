package tiering

import (
	"context"
	"time"

	"github.com/firnlog/firn/tiering/cache"
)

// sweepInterval is how long the disk cache may keep an object that has left its manifest.
const sweepInterval = 30 * time.Second

// sweepCache deletes from the disk cache what has left the manifests, until ctx ends. It compares instead of following
// changes, so it also finds what was deleted while the node was down, or while a chunk was being written.
func (m *Manager) sweepCache(ctx context.Context) {
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	var checked map[cache.Object]int64
	for {
		select {
		case <-ticker.C:
			checked = m.sweep(ctx, checked)
		case <-ctx.Done():
			return
		}
	}
}

// sweep makes one pass. It takes and returns the version of the manifest in which each object was last found.
func (m *Manager) sweep(ctx context.Context, before map[cache.Object]int64) map[cache.Object]int64 {
	ctx, cancel := context.WithTimeout(ctx, sweepInterval) // sealed parts of manifests are in the bucket
	defer cancel()
	img := m.options.Metadata.Image()
	checked, gone := map[cache.Object]int64{}, map[cache.Object]struct{}{}
	for object := range m.options.Cache.Objects() {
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
	m.options.Cache.Drop(gone)
	return checked
}

// lists reports whether the manifest has an object, which compaction or a merge may have replaced.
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
