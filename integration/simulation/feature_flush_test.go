//go:build integration

package simulation

// groupFlush has every in-sync replica flush a record before it is committed.
func groupFlush(a *actor) { a.set("firn.log.flush.policy=group") }

// noFlush has none do so.
func noFlush(a *actor) { a.set("firn.log.flush.policy=os") }
