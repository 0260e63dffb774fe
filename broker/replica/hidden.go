package replica

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// hiddenEnd returns the offset below which records are hidden from clients, or 0 if none are.
func (s *leadership) hiddenEnd() int64 {
	if s.tier == nil {
		return 0
	}
	return s.tier.Undo.VisibleStart(0)
}

// HiddenEnd returns the offset below which records are hidden from clients, or 0 if none are.
func (p *Partition) HiddenEnd() int64 { return p.state.Load().hiddenEnd() }

// KeptStart returns the first offset that is still visible or that an undo can restore, as of elapsedMs, a reading of
// the cluster's running-time clock. Records below it are removed, or are hidden and due for removal by then. It fails
// unless this broker is the leader.
func (p *Partition) KeptStart(elapsedMs int64) (int64, error) {
	log, state, err := p.leading(kafka.NoLeaderEpoch)
	if err != nil {
		return 0, err
	}
	if state.tier == nil {
		return log.LogStartOffset(), nil
	}
	return max(log.LogStartOffset(), state.tier.Undo.DueEnd(elapsedMs)), nil
}

// showsRemote reports whether some records that are visible to clients exist only in the object store.
func showsRemote(log *storage.Log) bool { return log.VisibleStartOffset() < log.LocalLogStartOffset() }

// errAppendHidden returns the retriable error for an append to a log that ends inside the range of hidden records,
// where the new records would be hidden too. That happens if the leader has lost the end of its log, until its upload
// task shortens the range.
func (p *Partition) errAppendHidden() error {
	return fmt.Errorf("the log of %s ends below its log start offset, which is being corrected: %w", p.topicPartition,
		kafka.LeaderNotAvailable)
}

// MoveLogStart advances the log start offset, for DeleteRecords or retention. For a tiered log, the new offset is first
// committed to the metadata, and the records may be hidden for a later undo instead of being removed.
func (p *Partition) MoveLogStart(ctx context.Context, offset int64) error {
	return p.moveLogStart(ctx, 0, offset, false)
}

// MoveLogStartFrom is like MoveLogStart, but fails if an undo has restored hidden records since the caller chose
// offset. seen is the value of HiddenEnd at that time.
func (p *Partition) MoveLogStartFrom(ctx context.Context, seen, offset int64) error {
	return p.moveLogStart(ctx, seen, offset, false)
}

func (p *Partition) moveLogStart(ctx context.Context, seen, offset int64, disabling bool) error {
	log, state, err := p.leading(kafka.NoLeaderEpoch)
	if err != nil {
		return err
	}
	if err := p.check(state, image.RemoveRecords); err != nil {
		return err
	}
	tiered := state.tier != nil
	// Hiding records requires a tier state. Create it now if the upload task of a newly tiered partition has not done so
	// yet.
	if open := p.manager.options.OpenTier; open != nil && !tiered && p.Config().RemoteStorageEnable {
		if tiered, err = open(ctx, p.id); err != nil {
			return err
		}
	}
	if hide := p.manager.options.Hide; hide != nil && tiered {
		if hidden, err := hide(ctx, p.id, seen, offset, disabling); hidden || err != nil {
			return err
		}
	}
	return p.removeBelow(ctx, log, tiered, offset)
}

func (p *Partition) removeBelow(ctx context.Context, log *storage.Log, tiered bool, offset int64) error {
	if tiered {
		if err := p.manager.options.Remote.AdvanceStart(ctx, p.id, offset); err != nil {
			return err
		}
	}
	if err := log.MoveLogStart(offset); err != nil {
		return err
	}
	p.changed()
	return nil
}
