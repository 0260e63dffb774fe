package tiering

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/tiering/repair"
	"github.com/firnlog/firn/tiering/segment"
	"github.com/firnlog/firn/tiering/upload"
)

// Loss lists the offset ranges of a partition whose records have been lost.
type Loss struct {
	Partition kafka.TopicPartition
	Ranges    []segment.Lost // empty if the bucket cannot be read
}

// lossesAtOnce limits how many partitions Losses reads concurrently. Each may hold 4 MiB of segment indexes in memory.
const lossesAtOnce = 16

// Losses returns the partitions that this broker leads and that have lost offsets above their log start offset.
func (m *Manager) Losses(ctx context.Context) (losses []Loss) {
	m.mu.RLock()
	tasks := slices.Collect(maps.Values(m.tasks))
	m.mu.RUnlock()
	tasks = slices.DeleteFunc(tasks, func(task *upload.Task) bool { return !task.HasLostOffsets() })
	slices.SortFunc(tasks, func(a, b *upload.Task) int {
		return cmp.Compare(a.Partition().Name.Partition, b.Partition().Name.Partition)
	})
	read := func(ctx context.Context, task *upload.Task) (*Loss, error) {
		tree, err := m.manifests.Get(ctx, task.Partition().ID)
		if err != nil {
			return nil, err // for example, the partition was deleted
		}
		if ranges, err := tree.Lost(ctx, tree.VisibleStart, tree.End); err != nil || len(ranges) > 0 {
			return &Loss{Partition: task.Partition().Name, Ranges: ranges}, nil
		}
		return nil, nil
	}
	for loss, err := range limit.Ordered(ctx, limit.Window[*upload.Task]{Items: lossesAtOnce}, limit.Each(tasks), read) {
		if err == nil && loss != nil {
			losses = append(losses, *loss)
		}
	}
	return losses
}

// Tracker returns this node's tracker of missing and corrupt objects.
func (m *Manager) Tracker() *repair.Tracker { return m.tracker }

func (m *Manager) hasWrongStore() bool {
	o := &m.options
	return o.Disowned != nil && o.Disowned() || o.Shared != nil && !o.Shared(o.Metadata.Image())
}

// claimTimeout limits the time for checking that this cluster still owns the bucket.
const claimTimeout = 30 * time.Second

// verifyRemote returns nil if the cluster owns the bucket now, and the objects of the offsets [from, to) pass all their
// checksums. It works on any replica, and reports damage to the Tracker.
func (m *Manager) verifyRemote(ctx context.Context, id kafka.TopicIDPartition, from, to int64) error {
	if m.options.Claim != nil {
		ctx, cancel := watchdog.WithTimeout(ctx, claimTimeout)
		defer cancel()
		if err := m.options.Claim.Check(ctx); err != nil {
			return err
		}
	}
	_, err := m.tracker.Confirm(ctx, id, from, to, true)
	return err
}
