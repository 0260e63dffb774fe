//go:build integration

package simulation

import (
	"math/rand/v2"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/thresholds"
)

// tieredStorage makes most topics tiered, with timers under which uploads, merges, checkpoints, garbage collection and
// verification all happen within seconds.
func tieredStorage(a *actor) {
	deadline := oneOf(a.random, 2000, 10_000)
	a.set(
		setting("firn.tier.roll.ms", oneOf(a.random, 1000, 1000, 4000, 3_600_000)),
		setting("firn.tier.checkpoint.interval.ms", oneOf(a.random, 1000, 3000)),
		setting("firn.tier.gc.grace.ms", oneOf(a.random, 0, 2000, 10_000)),
		setting("firn.tier.upload.deadline.ms", deadline), setting("firn.tier.reservation.ms", 2*deadline),
		setting("firn.tier.merge.bytes", oneOf(a.random, 0, 20_000, 1<<20, 1<<20)),
		setting("firn.tier.scrub.interval.ms", oneOf(a.random, 0, 0, 30_000)),
		setting("firn.tier.cache.bytes", oneOf(a.random, 0, 16<<20)),
	)
	a.undoLimit = oneOf(a.random, 0, 3*time.Second, 20*time.Second, 20*time.Second, 20*time.Second, longestWait)
	if a.defaultTimers {
		a.undoLimit = defaultUndoLimit
	}
	a.set(setting("firn.tier.undo.ms", a.undoLimit.Milliseconds()))
	a.vary(func(random *rand.Rand) []string {
		// The local limits are below all limits of shortRetention. −2 follows those.
		local := oneOf(random, [2]int{-2, -2}, [2]int{-2, -2}, [2]int{1, -2}, [2]int{2000, -2}, [2]int{-2, 3000})
		return []string{
			setting("remote.storage.enable", random.IntN(3) > 0), "remote.log.delete.on.disable=true",
			setting("local.retention.ms", local[0]), setting("local.retention.bytes", local[1]),
			setting("remote.copy.lag.ms", oneOf(random, 0, 0, 0, min(max(local[0], 0), 1500))),
		}
	})
}

// manifestParts seals leaves and manifest nodes after a few segments.
func manifestParts(a *actor) {
	leaf := oneOf(a.random, 2, 4)
	shape := thresholds.Manifest{Head: 2 * leaf, Leaf: leaf, Node: oneOf(a.random, 2, 3)}
	a.equip = append(a.equip, func(_ *node, d *firn.Dependencies) { d.Thresholds.Manifest = shape })
}

// fewShards lets the number of checkpoint shards start so low that it changes with a few partitions.
func fewShards(a *actor) {
	lowest := oneOf[uint32](a.random, 1, 1, 2)
	a.equip = append(a.equip, func(_ *node, d *firn.Dependencies) { d.Thresholds.MinCheckpointShards = lowest })
}
