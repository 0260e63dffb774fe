package restore

import (
	"maps"
	"slices"

	"github.com/firnlog/firn/node/upgrade"
	plan "github.com/firnlog/firn/tiering/restore"
)

// keptPausedText explains the result of keepPaused to the operator.
const keptPausedText = "their uploads are paused, and retention has skipped their partitions that never uploaded"

// keepPaused applies the upgrade's migration (upgrade.KeepPaused) to the topics of a plan, whose settings must be those
// of its checkpoint. It returns the names of the topics that now have unlimited retention.
func keepPaused(p *plan.Plan) (names []string) {
	for i := range p.Topics {
		topic := &p.Topics[i]
		untiered := slices.ContainsFunc(topic.Partitions, func(p plan.Partition) bool { return !p.Tiered })
		ops := upgrade.KeepPaused(p.Checkpoint.FeatureLevel, topic.Configs, untiered)
		if len(ops) == 0 {
			continue
		}
		topic.Configs, names = maps.Clone(topic.Configs), append(names, topic.Name)
		for _, op := range ops {
			topic.Configs[op.Name] = *op.Value
		}
	}
	return names
}
