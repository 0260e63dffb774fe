package upkeep

import (
	"context"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/retention"
)

// WakeForDue returns a metadata watcher that runs retention at once for a partition whose hidden records are due for
// removal. It also does so after each upload of a linked partition, because copying a source's history can fill the
// followers' disks between two regular runs.
func (p *Partitions) WakeForDue(enforcer *retention.Enforcer) func(*image.Image, image.Delta) {
	return func(img *image.Image, delta image.Delta) {
		for _, id := range delta.TierChanged {
			spec, found := img.PartitionByID(id)
			if !found || spec.Tier == nil {
				continue
			}
			partition, err := p.Replicas.PartitionByID(id)
			if err == nil && (partition.Linked() || spec.Tier.Undo.DueEnd(img.ElapsedMs) != 0) {
				enforcer.Wake(partition.TopicPartition())
			}
		}
	}
}

// RetainedFrom returns the log start offset that retention would set with the given retention.ms and retention.bytes,
// if no records were hidden. This broker must lead the partition.
func (p *Partitions) RetainedFrom(ctx context.Context, tp kafka.TopicPartition, ms, bytes, nowMs int64) (int64, error) {
	log := p.Retained(tp)
	if log == nil {
		return 0, retention.ErrUnknown
	}
	state, err := log.State(ctx)
	if err != nil {
		return 0, err
	}
	state.VisibleStart, state.Follower, state.KeepsAll, state.Limits.Ms, state.Limits.Bytes = 0, false, false, ms, bytes
	state.Waits = false
	if retention.RollDue(state, nowMs) {
		state.Local[len(state.Local)-1].Active = false
	}
	start, _, err := retention.Start(state, nowMs)
	return start, err
}

// cleanerWaits reports whether compaction must wait, because cleanup.policy became compact so recently that the change
// can still be undone.
func (p *Partitions) cleanerWaits(partition *replica.Partition) bool {
	spec, found := p.Image().PartitionByID(partition.ID())
	return found && spec.Tier != nil && spec.Tier.Undo.CleanerWaits(p.ElapsedMs())
}

// heldSink is a compaction.Sink for a local log that refuses to commit if a legal hold began during the compaction
// pass.
type heldSink struct {
	*storage.Rewrite
	partition *replica.Partition
}

// Commit implements compaction.Sink.
func (s heldSink) Commit() error {
	return s.CommitIf(func() bool { return !s.partition.Forbids(image.RemoveRecords) })
}
