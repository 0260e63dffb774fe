package simulation

import (
	"math"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cluster/registration"
	"github.com/firnlog/firn/metastore/command"
)

// onRequest is the chance of a part that only WITH draws. Level 3 has it as long as nodes do not offer that level.
const onRequest = math.SmallestNonzeroFloat64

// level3 makes the new release offer feature level 3. With old-level, only a rolling upgrade gets there.
func level3(a *actor) {
	a.equip = append(a.equip, func(n *node, d *firn.Dependencies) {
		if !n.oldRelease.Load() {
			d.Features = registration.FeaturesUpTo(command.Level3)
		}
	})
}

// newestLevel returns the highest feature level of the new release.
func (s *simulation) newestLevel() int16 {
	if s.has("level-3") {
		return command.Level3
	}
	return registration.NewestLevel
}
