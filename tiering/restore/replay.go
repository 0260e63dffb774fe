package restore

import (
	"cmp"
	"context"
	"errors"
	"maps"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// Replay builds the committed offsets from the backup of __consumer_offsets, as a group coordinator would.
type Replay interface {
	// Start initializes a partition's state from a snapshot. The snapshot is empty if the batches to apply start at offset
	// 0.
	Start(partition int32, snapshot []byte) error
	Apply(partition int32, batches []byte) error
	// Groups commits the open transactions of the given producers, and returns the groups of a partition with their
	// offsets capped.
	Groups(partition int32, committing []backup.Producer, caps []backup.Cap) ([]checkpoint.Group, error)
	Close() error
}

// NewReplay returns an empty Replay.
type NewReplay func() (Replay, error)

// replayOffsets builds Groups from the backup of __consumer_offsets. For a partition with no usable backup, it takes
// the groups from the checkpoint (listed).
func (b *Backup) replayOffsets(ctx context.Context, location backup.Location, listed []checkpoint.Group, open NewReplay,
) (err error) {
	var entries []*backup.Entry
	for i := range b.Point.Entries {
		if e := &b.Point.Entries[i]; e.Kind == backup.Offsets {
			entries = append(entries, e)
		}
	}
	if len(entries) == 0 {
		return nil
	}
	replay, err := open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, replay.Close()) }()
	reached, err := b.readOffsets(ctx, location, entries, replay)
	if err != nil {
		return err
	}
	replayed := map[int32]bool{}
	for _, e := range entries {
		end, started := reached[e.Partition]
		committing := b.Point.Committing
		if !started || end != e.End {
			e.Problem = cmp.Or(e.Problem, "its backup objects are missing or corrupt")
		}
		if e.Problem != "" {
			committing = nil
		}
		if !started || e.Problem != "" && end == 0 {
			continue
		}
		groups, err := replay.Groups(e.Partition.Partition, committing, b.Point.Caps)
		if err != nil {
			return err
		}
		b.Groups, replayed[e.Partition.Partition] = append(b.Groups, groups...), true
	}
	for _, group := range listed {
		if !replayed[kafka.CoordinatorPartition(group.Name, int32(len(entries)))] {
			b.Groups = append(b.Groups, checkpoint.Group{Name: group.Name, Offsets: group.Offsets, Shares: group.Shares})
		}
	}
	return nil
}

// readOffsets feeds the backed-up snapshots and batches of __consumer_offsets to replay. It returns the offset reached
// in each partition, omitting partitions whose snapshot is unreadable.
func (b *Backup) readOffsets(ctx context.Context, location backup.Location, entries []*backup.Entry, replay Replay) (
	map[kafka.TopicIDPartition]int64, error,
) {
	reached := map[kafka.TopicIDPartition]int64{}
	for _, e := range entries {
		if e.Snapshot == (backup.Object{}) {
			if err := replay.Start(e.Partition.Partition, nil); err != nil {
				return nil, err
			}
			reached[e.Partition] = 0
		}
	}
	damaged := func(damage *backup.DamageError) error {
		b.NoteDamage(damage)
		return nil
	}
	err := location.ReadSnapshots(ctx, b.Point, backup.Reader{
		Damage: damaged, Part: func(p backup.Part, data []byte) error {
			reached[p.Partition] = p.To
			return replay.Start(p.Partition.Partition, data)
		},
	})
	if err != nil {
		return nil, err
	}
	return reached, location.Read(ctx, b.Point, maps.Clone(reached), backup.Reader{
		Damage: damaged, Part: func(p backup.Part, data []byte) error {
			if p.From != reached[p.Partition] { // skip batches that follow a damaged backup object
				return nil
			}
			reached[p.Partition] = p.To
			return replay.Apply(p.Partition.Partition, data)
		},
	})
}
