package upkeep

import (
	"context"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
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
