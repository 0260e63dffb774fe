//go:build integration

package simulation

// smallFetches has followers copy a backlog in many steps, between which faults happen.
func smallFetches(a *actor) {
	a.set(setting("replica.fetch.max.bytes", oneOf(a.random, 500, 3000)), setting("num.replica.fetchers", 1+a.random.IntN(2)))
}

// stickyLeaders leaves leadership where a fault has moved it.
func stickyLeaders(a *actor) { a.set("auto.leader.rebalance.enable=false") }

// oneReplica adds a topic without replication.
func oneReplica(a *actor) {
	a.on(preparing, func(a *actor) { a.createShared("single", 1, 1) })
}
