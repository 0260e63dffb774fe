package restore

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/node/base"
)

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
