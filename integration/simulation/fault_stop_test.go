//go:build integration

package simulation

// cleanStop shuts a node down and starts it again.
func cleanStop(e *episode) {
	if n := e.victim(e.nodes()); n != nil {
		e.shutDown(n)
		e.last(n)
		n.start()
	}
}
