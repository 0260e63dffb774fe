//go:build integration

package simulation

// flushPolicy replaces the default policy, auto.
func flushPolicy(a *actor) {
	a.set(setting("firn.log.flush.policy", oneOf(a.random, "group", "os")))
}
