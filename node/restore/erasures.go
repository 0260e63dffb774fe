package restore

import (
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	plan "github.com/firnlog/firn/tiering/restore"
)

// checkErasures rejects a restore into a cluster that could not continue a running erasure.
func (r *restoration) checkErasures(target *image.Image) error {
	if !slices.ContainsFunc(r.plan.Erasures, func(e *image.Erasure) bool { return e.Stage != image.ErasureDone }) {
		return nil
	}
	_, level := r.levels()
	if r.existing {
		level = target.FeatureLevel(command.Feature)
	}
	return command.NeedLevel("restoring a topic whose erasure is not done", command.Level6, level)
}

// restoreErasures comes after the topics, because an erasure takes an unknown topic for dropped.
func (r *restoration) restoreErasures(ctx context.Context, b *base.Base) error {
	for _, e := range r.plan.Erasures {
		if e.Stage == image.ErasureDone && b.Meta.Image().FeatureLevel(command.Feature) < command.Level6 {
			continue // its receipt is in the bucket
		}
		if _, err := b.Meta.Propose(ctx, command.StartErasure{Erasure: *e, Restored: true}); err != nil {
			return fmt.Errorf("restore erasure %s: %w", e.ID.Hex(), err)
		}
	}
	return nil
}

// recoverErasures takes over the erasures that the lost nodes had started or continued.
func recoverErasures(left *metastore.Recovery, found *plan.Continued) error {
	for _, e := range found.Erasures {
		if err := left.SetErasure(*e); err != nil {
			return fmt.Errorf("recover erasure %s: %w", e.ID.Hex(), err)
		}
	}
	return nil
}
