//go:build integration

package simulation

import "time"

// packetLoss drops some of the packets between a node and its peers. TCP sends them again after a timeout.
func packetLoss(e *episode) {
	if !e.claim(lineLossy) {
		return
	}
	n := e.target(e.nodes())
	defer e.afflict(lineLossy, n, nil)()
	lose := func(share float64) {
		for _, peer := range e.peersOf(n) {
			e.network.Lose(n.host(), peer.host(), share, e.random.Uint64())
		}
	}
	lose(oneOf(e.random, 0.02, 0.1, 0.2))
	time.Sleep(e.session)
	e.pause()
	lose(0)
	// No connection waits for a retransmission, which can take minutes, when the fault counts as over.
	for _, peer := range e.peersOf(n) {
		e.network.Disconnect(n.host(), peer.host())
	}
}
