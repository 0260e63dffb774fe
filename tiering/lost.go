package tiering

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
	"github.com/firnlog/firn/tiering/upload"
	"github.com/firnlog/firn/tiering/verify"
)

// Loss is the lost offsets of a partition.
type Loss struct {
	Partition kafka.TopicPartition
	Ranges    []segment.Lost // empty if the bucket cannot be read
}

// lossesAtOnce bounds the partitions whose lost offsets are read at a time. Each may hold 4 MiB of tails.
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
			return nil, err // it was deleted
		}
		if ranges, err := tree.Lost(ctx, tree.ShownStart, tree.End); err != nil || len(ranges) > 0 {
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

// confirmTimeout ends a confirmation that makes no progress.
const confirmTimeout = 30 * time.Second

// ConfirmRemote returns nil if the cluster owns the bucket now, and that has the objects of the offsets [from, to).
func (m *Manager) ConfirmRemote(ctx context.Context, id kafka.TopicIDPartition, from, to int64) error {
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
	confirm := func(ctx context.Context, entry command.SegmentEntry) (none struct{}, err error) {
		key := tree.Key(entry).String()
		info, err := m.options.Bucket.Stat(ctx, key)
		if err != nil {
			return none, fmt.Errorf("look for %s: %w", key, err)
		}
		if info.Size != entry.ObjectBytes {
			return none, fmt.Errorf("%s has %d bytes instead of %d", key, info.Size, entry.ObjectBytes)
		}
		watchdog.Progress(ctx)
		return none, nil
	}
	window := limit.Window[command.SegmentEntry]{Items: objectstore.MaxRequests}
	for _, err := range limit.Ordered(ctx, window, tree.Segments(ctx, max(from, tree.Start), to), confirm) {
		if err != nil {
			return err
		}
	}
	return nil
}

// VerifyRemote is ConfirmRemote that also downloads the objects and checks all their checksums.
func (m *Manager) VerifyRemote(ctx context.Context, id kafka.TopicIDPartition, from, to int64) error {
	if err := m.ConfirmRemote(ctx, id, from, to); err != nil {
		return err
	}
	ctx, cancel := watchdog.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	tree, err := m.manifests.Get(ctx, id)
	if err != nil {
		return err
	}
	examiner := verify.NewExaminer(m.options.Bucket, 0, m.options.Heavy)
	for entry, err := range tree.Segments(ctx, max(from, tree.Start), to) {
		if err == nil {
			err = examiner.Examine(ctx, tree.Key(entry), entry, verify.Data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
