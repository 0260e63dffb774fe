package restore

import (
	"context"
	"slices"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/node/base"
	plan "github.com/firnlog/firn/tiering/restore"
)

// restoreInheritance hands the old cluster's predecessors and final deletions to the new one. It must run after the
// topics and erasures are restored; see command.Inherit.
func (r *restoration) restoreInheritance(ctx context.Context, b *base.Base) error {
	owned, err := r.plan.InheritedBy(ctx, r.bucket, r.cluster)
	if err != nil {
		return err
	}
	return restoreTarget(ctx, b, &plan.Plan{Inheritance: owned}).restore(inheritanceStep)
}

func takeInheritance(t *target) error {
	commands := []command.Command{command.Inherit{Predecessors: t.from.Inheritance.Predecessors}}
	for some := range slices.Chunk(t.from.Inheritance.Deletions, maxRestored) {
		if !breakage.RestoreForgetsDeletions {
			commands = append(commands, command.Inherit{Deletions: some})
		}
	}
	return t.apply(commands...)
}
