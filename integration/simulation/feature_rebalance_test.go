//go:build integration

package simulation

// automaticRebalance has the controller replace brokers that stay away for a few sessions.
func automaticRebalance(a *actor) {
	a.set("firn.rebalance=true", setting("firn.rebalance.quiet.ms", oneOf(a.random, 1000, 5000)),
		setting("firn.rebalance.replace.after.ms", oneOf[int64](a.random, 2, 6)*a.session.Milliseconds()))
}
