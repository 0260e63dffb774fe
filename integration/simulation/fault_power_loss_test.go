//go:build integration

package simulation

// powerLoss ends a machine without a word to its peers. Writes that were not flushed may be lost or torn.
func powerLoss(e *episode) {
	if n := e.victim(e.nodes()); n != nil {
		e.cutPower(n)
		e.last(n)
		n.start()
	}
}
