//go:build integration

package simulation

// lostNode ends a node that stays down until after the liveness phase, so that other faults hit a reduced cluster.
func lostNode(e *episode) {
	if e.faults.permanence == 0 {
		return
	}
	if n := e.victim(e.nodes()); n != nil {
		e.endSomehow(n)
		e.stay(n)
		n.start()
	}
}
