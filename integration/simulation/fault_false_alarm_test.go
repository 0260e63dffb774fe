//go:build integration

package simulation

import "time"

// falseAlarm makes a running node look dead, once or several times: its connections are reset and new ones refused.
// If only the controller sees that, the node keeps replicating and serving clients while it is replaced.
func falseAlarm(e *episode) {
	n := e.target(e.nodes())
	for range oneOf(e.random, 1, 1, 4) {
		peers := e.peersOf(n)
		if controller := e.newestImage().Controller; controller > 0 && controller != n.brokerID() && e.random.IntN(2) == 0 {
			peers = []*node{e.nodeOf(controller)}
		}
		var heals []func()
		for _, peer := range peers {
			heals = append(heals, e.reject(n, peer))
		}
		time.Sleep(between(e.random, 100*time.Millisecond, e.session))
		for _, heal := range heals {
			heal()
		}
		time.Sleep(upTo(e.random, 2*e.session))
	}
}
