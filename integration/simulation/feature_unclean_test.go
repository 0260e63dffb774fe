//go:build integration

package simulation

import "math/rand/v2"

// uncleanElections lets about half of the topics prefer a leader to their records, and adds one that often has to.
func uncleanElections(a *actor) {
	a.vary(func(random *rand.Rand) []string {
		return []string{setting("unclean.leader.election.enable", random.IntN(2) == 0)}
	})
	a.on(preparing, func(a *actor) {
		a.createShared("unclean", 2, 2, "unclean.leader.election.enable=true", "min.insync.replicas=1")
	})
}
