package tiering

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/watchdog"
	"github.com/firnlog/firn/tiering/segment"
	"github.com/firnlog/firn/tiering/upload"
)

// Loss is the lost offsets of a partition.
type Loss struct {
	Partition kafka.TopicPartition
	Ranges    []segment.Lost // empty if the bucket cannot be read
}

// Losses returns the partitions that this broker leads and that have lost offsets above their log start offset.
func (m *Manager) Losses(ctx context.Context) (losses []Loss) {
	m.mu.RLock()
	tasks := slices.Collect(maps.Values(m.tasks))
	m.mu.RUnlock()
	tasks = slices.DeleteFunc(tasks, func(task *upload.Task) bool { return !task.HasLostOffsets() })
	slices.SortFunc(tasks, func(a, b *upload.Task) int {
		return cmp.Compare(a.Partition().Name.Partition, b.Partition().Name.Partition)
	})
	for _, task := range tasks {
		tree, err := m.manifests.Get(ctx, task.Partition().ID)
		if err != nil {
			continue // it was deleted
		}
		if ranges, err := tree.Lost(ctx, tree.ShownStart, tree.End); err != nil || len(ranges) > 0 {
			losses = append(losses, Loss{Partition: task.Partition().Name, Ranges: ranges})
		}
	}
	return losses
}

// confirmTimeout ends a confirmation that makes no progress.
const confirmTimeout = 30 * time.Second

// confirmRemote returns nil if the cluster owns the bucket now, and that has the objects of the offsets [from, to).
func (m *Manager) confirmRemote(ctx context.Context, id kafka.TopicIDPartition, from, to int64) error {
	ctx, cancel := watchdog.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	if m.options.Claim != nil {
		if err := m.options.Claim.Check(ctx); err != nil {
			return err
		}
	}
	tree, err := m.manifests.Get(ctx, id)
	if err != nil {
		return err
	}
	if tree.End < to {
		return fmt.Errorf("the remote segments end at offset %d, below %d", tree.End, to)
	}
	for entry, err := range tree.Segments(ctx, max(from, tree.Start), to) {
		if err != nil {
			return err
		}
		key := tree.Key(entry).String()
		info, err := m.options.Bucket.Stat(ctx, key)
		if err != nil {
			return fmt.Errorf("look for %s: %w", key, err)
		}
		if info.Size != entry.ObjectBytes {
			return fmt.Errorf("%s has %d bytes instead of %d", key, info.Size, entry.ObjectBytes)
		}
		watchdog.Progress(ctx)
	}
	return nil
}
