//go:build integration

package simulation

// firewall keeps other nodes from connecting to a broker. Clients reach it, and so do the responses to its heartbeats.
func firewall(e *episode) {
	n := e.target(e.brokers())
	defer e.blockPort(n)()
	e.lastSick(n)
}

func (e *episode) blockPort(n *node) (unblock func()) {
	end := e.afflict(portBlocked, n, nil)
	e.wires.block(n.address(), 1)
	return func() {
		e.wires.block(n.address(), -1)
		end()
	}
}
