package metastore

import (
	"github.com/firnlog/firn/internal/feature"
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
