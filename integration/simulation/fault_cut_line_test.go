//go:build integration

package simulation

import "time"

// cutLine cuts the line between two nodes, in both directions or in one. Both still reach all others.
func cutLine(e *episode) {
	one := e.target(e.nodes())
	heal := oneOf(e.random, e.sever, e.sever, e.cut)(one, e.target(e.peersOf(one)))
	time.Sleep(upTo(e.random, 4*e.session))
	e.pause()
	heal()
}
