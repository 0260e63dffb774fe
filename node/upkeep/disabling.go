package upkeep

import (
	"context"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/retention"
)

// BeyondLocalRetention returns the offset below which a partition's remote records exceed the local.retention.* limits
// in cfg, so that disabling tiered storage may delete them. This broker must lead the partition.
func (p *Partitions) BeyondLocalRetention(ctx context.Context, tp kafka.TopicPartition, cfg *settings.TopicConfig,
	nowMs int64,
) (int64, error) {
	retained := p.Retained(tp)
	if retained == nil {
		return 0, retention.ErrUnknown
	}
	state, err := retained.State(ctx)
	if err != nil {
		return 0, err
	}
	log, err := p.Logs.Log(tp)
	if err != nil {
		return 0, err
	}
	state.KeepsAll = state.KeepsAll || !cfg.CleanupDelete
	state.Limits.LocalMs, state.Limits.LocalBytes = cfg.EffectiveLocalRetentionMs(), cfg.EffectiveLocalRetentionBytes()
	state.Limits.Bytes = state.Limits.LocalBytes // uncommittedBytes returns 0 if Limits.Bytes is unlimited
	state.UncommittedBytes = uncommittedBytes(log, &state)
	return retention.StartByLocalLimits(state, nowMs)
}

// Download copies a partition's remote records to this broker, which must lead it, until wanted returns false. Nothing
// is evicted from an untiered log, so it starts only if all that the log directory still lacks for the disabling of
// tiered storage, also as a follower, takes at most half of its free space.
func (p *Partitions) Download(ctx context.Context, id kafka.TopicIDPartition, log *storage.Log, wanted func() bool,
) error {
	var lacking int64
	for _, partition := range p.Replicas.Partitions() {
		other, err := partition.Log()
		if err != nil || other.Dir() != log.Dir() || partition.Attached() || partition.Config().RemoteStorageEnable {
			continue
		}
		if tier := p.tierOf(partition); tier != nil && other.LocalLogStartOffset() > tier.Start {
			tree, err := p.Manifests.Get(ctx, partition.ID())
			if err != nil {
				return err
			}
			lacking += bytesBelow(tree.Items(), other.LocalLogStartOffset())
		}
	}
	if err := log.CheckRoom(2 * lacking); err != nil {
		return err
	}
	remote, err := p.Rewriter.Log(id)
	if err != nil {
		return err
	}
	partition, err := p.Replicas.PartitionByID(id)
	if err != nil {
		return err
	}
	// The local cleaner removes a marker only once the remote segments are compacted past it.
	compacted := isCompacted(partition) || remoteCleaned(log, p.tierOf(partition)).Offset > log.LogStartOffset()
	return remote.Download(ctx, log, compacted, wanted)
}

// bytesBelow returns an upper bound on the unpacked size of a manifest's records below an offset.
func bytesBelow(items []command.Item, offset int64) (total int64) {
	for _, item := range items {
		if sum := item.Summary(); sum.BaseOffset < offset {
			total += sum.DataBytes
		}
	}
	return total
}
