//go:build integration

package simulation

import "math/rand/v2"

// shortRetention gives most topics a limit by time or size that they reach within a run.
func shortRetention(a *actor) {
	a.set(setting("log.retention.check.interval.ms", oneOf(a.random, 300, 1000, 5000)))
	a.vary(func(random *rand.Rand) []string {
		return []string{
			setting("retention.ms", oneOf(random, -1, -1, -1, 4000, 15_000)),
			setting("retention.bytes", oneOf(random, -1, -1, 4000, 12_000)),
		}
	})
}
