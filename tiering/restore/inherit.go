package restore

import (
	"context"
	"errors"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// maxGenerations is the number of restores after which a predecessor is dropped, unless a topic refers to it. Garbage
// collection normally drops it much earlier. A chain of 64 claims counts as a cycle.
const maxGenerations = 60

// InheritedBy returns the part of the plan's Inheritance that successor takes over, once it has claimed the plan's
// cluster. It leaves out the prefixes that successor does not own: another restore may have taken over a predecessor,
// and may use the objects of a topic that is deleted here. A restore of named topics takes no deletions.
func (p *Plan) InheritedBy(ctx context.Context, bucket objectstore.Bucket, successor kafka.UUID) (
	command.Inherit, error,
) {
	owned := command.Inherit{Predecessors: []kafka.UUID{p.Cluster}}
	for _, cluster := range p.Inheritance.Predecessors {
		claims, err := checkpoint.Claims(ctx, bucket, cluster)
		if _, corrupt := errors.AsType[*checkpoint.CorruptError](err); err != nil && !corrupt {
			return owned, err
		}
		if n := len(claims); err == nil && n > 0 && n <= maxGenerations && claims[n-1].Successor == successor {
			owned.Predecessors = append(owned.Predecessors, cluster)
		}
	}
	if p.selected {
		return owned, nil
	}
	for _, deletion := range p.Inheritance.Deletions {
		if len(deletion.Origins) == 0 {
			deletion.Origins = []kafka.UUID{p.Cluster}
		}
		deletion.Origins = slices.DeleteFunc(slices.Clone(deletion.Origins), func(cluster kafka.UUID) bool {
			return !slices.Contains(owned.Predecessors, cluster)
		})
		if len(deletion.Origins) > 0 {
			owned.Deletions = append(owned.Deletions, deletion)
		}
	}
	return owned, nil
}
