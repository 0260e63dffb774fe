//go:build integration

package simulation

import "github.com/firnlog/firn/integration/machine"

// kill ends a process as kill -9 does. The operating system keeps what was written.
func kill(e *episode) {
	if n := e.victim(e.nodes()); n != nil {
		e.crash(machine.LoseNothing, n)
		e.last(n)
		n.start()
	}
}
