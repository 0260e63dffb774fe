package metastore

import (
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// withCeiling returns tier with its Ceiling, the lowest offset for new records, raised to at least ceiling. It clears
// Ceiling if the feature level does not support it, or once the remote end offset has reached it, because no leader
// appends below the remote end.
func (t *transition) withCeiling(tier image.TierState, ceiling int64) image.TierState {
	tier.Ceiling = max(tier.Ceiling, ceiling)
	if tier.Ceiling != 0 && (tier.Ceiling <= tier.End || !t.image.Supports(feature.OffsetCeilings)) {
		tier.Ceiling = 0
	}
	return tier
}

func (t *transition) raiseCeiling(cmd command.RaiseCeiling) error {
	p, err := t.leads(cmd.Partition, cmd.LeaderEpoch)
	if err == nil {
		t.setCeiling(cmd.Partition, p, cmd.Ceiling)
	}
	return err
}

// setCeiling does nothing unless ceiling is above both the current ceiling and the remote end.
func (t *transition) setCeiling(tp kafka.TopicIDPartition, p *image.Partition, ceiling int64) {
	if tier := tierOf(p); ceiling > max(tier.Ceiling, tier.End) {
		tier.Ceiling = ceiling
		t.setTier(tp, p.Epoch, tier)
	}
}
