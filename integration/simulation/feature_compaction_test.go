package simulation

import "math/rand/v2"

// compactedTopics has the log cleaner work on about half of the topics, and on the coordinators' own.
func compactedTopics(a *actor) {
	a.set(
		setting("log.cleaner.backoff.ms", oneOf(a.random, 300, 2000)), "log.cleaner.dedupe.buffer.size=1048576",
		setting("offsets.topic.segment.bytes", oneOf(a.random, 4000, 1<<20)),
		setting("transaction.state.log.segment.bytes", oneOf(a.random, 4000, 1<<20)),
	)
	a.vary(func(random *rand.Rand) []string {
		return []string{
			setting("cleanup.policy", oneOf(random, "delete", "delete", "compact", "compact", "compact,delete")),
			setting("delete.retention.ms", oneOf(random, 2000, 10_000, 86_400_000)),
			setting("min.cleanable.dirty.ratio", oneOf(random, 0.01, 0.01, 0.5)),
			setting("max.compaction.lag.ms", oneOf(random, 2000, 86_400_000)),
		}
	})
}
