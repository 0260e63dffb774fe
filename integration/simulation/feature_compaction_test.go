//go:build integration

package simulation

import (
	"math/rand/v2"
	"time"
)

// compactedTopics has the log cleaner work on about half of the topics.
func compactedTopics(a *actor) {
	a.set(setting("log.cleaner.backoff.ms", oneOf(a.random, 300, 2000)), "log.cleaner.dedupe.buffer.size=1048576")
	a.vary(func(random *rand.Rand) []string {
		return []string{
			setting("cleanup.policy", oneOf(random, "delete", "delete", "compact", "compact", "compact,delete")),
			setting("delete.retention.ms", oneOf(random, 2000, 10_000, 86_400_000)),
			setting("min.cleanable.dirty.ratio", oneOf(random, 0.01, 0.01, 0.5)),
			setting("max.compaction.lag.ms", oneOf(random, 2000, 86_400_000)),
		}
	})
}

// compactedJournals gives the coordinators' topics small segments as soon as they exist.
func compactedJournals(a *actor) {
	for _, name := range []string{offsetsTopic, transactionsTopic} {
		a.work(func(a *actor) {
			admin := a.admin()
			defer admin.Close()
			for ; !a.over(); time.Sleep(3 * time.Second) {
				if err := a.alterTopic(admin, name, []string{"internal.segment.bytes=3000"}); err == nil {
					return
				}
			}
		})
	}
}
