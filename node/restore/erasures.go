package restore

import (
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
)

// checkErasures returns an error if the plan has an unfinished record erasure, and the target's feature level is too
// low to continue it.
func (r *restoration) checkErasures(target *image.Image) error {
	if !slices.ContainsFunc(r.plan.Erasures, func(e *image.Erasure) bool { return e.Stage != image.ErasureDone }) {
		return nil
	}
	_, level := r.levels()
	if r.existing {
		level = target.FeatureLevel(command.Feature)
	}
	return command.NeedLevel("restoring a topic whose erasure is not done", feature.Erasure, level)
}

// restoreErasures restores the plan's record erasures. It must run after the topics are restored, because an erasure
// treats an unknown topic as deleted.
func (r *restoration) restoreErasures(ctx context.Context, b *base.Base) error {
	return restoreTarget(ctx, b, r.plan).restore(erasuresStep)
}

func takeErasures(t *target) error {
	for _, e := range t.from.Erasures {
		if e.Stage == image.ErasureDone && !t.image().Supports(feature.Erasure) {
			continue // safe to skip: a finished erasure's receipt remains in the bucket
		}
		if err := t.apply(command.StartErasure{Erasure: *e, Restored: true}); err != nil {
			return fmt.Errorf("erasure %s: %w", e.ID.Hex(), err)
		}
	}
	return nil
}
