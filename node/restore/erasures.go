package restore

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
)

// checkErasures returns an error if the feature level of an existing node cannot store an erasure of the plan. It must
// run before the restore marks the node, which cannot start, and so cannot raise its level, until the restore is done.
func (r *restoration) checkErasures(target *image.Image) error {
	for _, e := range r.plan.Erasures {
		if r.existing && len(e.Terms) > 0 && !target.Supports(feature.ErasureTerms) {
			return fmt.Errorf("topic %s has had an erasure by field or header, but this node is at feature level %d: start "+
				"the node, run `%s` and stop it again, or restore into other directories", e.Topic,
				target.FeatureLevel(command.Feature), command.RaiseCommand(feature.ErasureTerms))
		}
	}
	return nil
}

// restoreErasures restores the plan's record erasures. It must run after the topics are restored, because an erasure
// treats an unknown topic as deleted.
func (r *restoration) restoreErasures(ctx context.Context, b *base.Base) error {
	return restoreTarget(ctx, b, r.plan).restore(erasuresStep)
}

func takeErasures(t *target) error {
	for _, e := range t.from.Erasures {
		if err := t.apply(command.StartErasure{Erasure: *e, Restored: true}); err != nil {
			return fmt.Errorf("erasure %s: %w", e.ID.Hex(), err)
		}
	}
	return nil
}
