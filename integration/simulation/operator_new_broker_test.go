//go:build integration

package simulation

// newBroker adds a broker to the running cluster. Reassignments may then give it replicas.
func newBroker(e *episode) {
	if !e.maintain() || len(e.nodes()) >= maxNodes {
		return
	}
	e.awaitReturn(e.join(true, false))
	e.reach("a broker joined", 1)
}

// maxNodes bounds what a seed costs.
const maxNodes = 7

// join adds a node and starts it.
func (e *episode) join(broker, guest bool) *node {
	n := e.addNode(broker, false)
	n.guest = guest
	n.noteDown()
	n.start()
	return n
}
