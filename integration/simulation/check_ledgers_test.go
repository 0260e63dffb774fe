//go:build integration

package simulation

// ledgers compares each partition with what was acknowledged or read.
func ledgers(a *actor) {
	a.on(checking, func(a *actor) {
		for _, p := range a.allPartitions() {
			a.audit(p)
		}
	})
}
