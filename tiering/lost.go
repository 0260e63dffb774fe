package tiering

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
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
