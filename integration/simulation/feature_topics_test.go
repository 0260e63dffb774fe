//go:build integration

package simulation

import (
	"fmt"
	"math/rand/v2"
)

// drawTopics creates the topics that the workloads share. The other features add their settings.
func drawTopics(a *actor) {
	a.vary(func(random *rand.Rand) []string {
		return []string{
			setting("internal.segment.bytes", oneOf(random, 2000, 2000, 6000, 20_000, 1<<20)),
			setting("segment.ms", oneOf(random, 3000, 3_600_000, 3_600_000)),
			setting("index.interval.bytes", oneOf(random, 200, 4096)),
			setting("min.insync.replicas", oneOf(random, 1, 2, 2)),
		}
	})
	a.on(preparing, func(a *actor) {
		for i := range 3 + a.random.IntN(2) {
			a.createShared(fmt.Sprint("topic-", i), oneOf[int32](a.random, 1, 1, 2), oneOf[int16](a.random, 2, 3, 3))
		}
		if a.has("seesaw") { // its logs diverge only if each of two replicas commits alone
			a.createShared("pair", 1, 2, "min.insync.replicas=1")
		}
	})
}
