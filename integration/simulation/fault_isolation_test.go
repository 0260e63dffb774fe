//go:build integration

package simulation

import "time"

// isolation cuts a node off from all other nodes, in both directions or in one. Clients usually still reach it.
func isolation(e *episode) {
	n := e.target(e.nodes())
	peers := e.peersOf(n)
	if e.random.IntN(4) == 0 {
		peers = append(peers, nil)
	}
	cut := oneOf(e.random, e.sever, e.sever, e.cut, func(n, peer *node) func() { return e.cut(peer, n) })
	var heals []func()
	for _, peer := range peers {
		heals = append(heals, cut(n, peer))
	}
	if e.random.IntN(2) == 0 {
		time.Sleep(upTo(e.random, 8*e.session)) // it misses changes of the metadata, and whole segments
	}
	e.last(n)
	e.healInTurn(heals)
}
