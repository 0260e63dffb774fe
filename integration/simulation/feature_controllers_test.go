//go:build integration

package simulation

// dedicatedControllers gives the votes of one or all of the first three brokers to nodes that are no brokers.
func dedicatedControllers(a *actor) {
	for _, n := range a.voters()[:oneOf(a.random, 1, 3)] {
		n.voter = false
		a.addNode(false, true)
	}
}
