//go:build integration

package simulation

import "time"

// swappedAddresses restarts two nodes at each other's IP address, as happens to pods. DNS follows late, so nodes and
// clients reach the wrong one, and keep these connections afterwards.
func swappedAddresses(e *episode) {
	one := e.victim(e.nodes())
	if one == nil {
		return
	}
	other := e.victim(e.peersOf(one))
	if other == nil || !e.claim(misdirected) {
		return
	}
	defer e.afflict(misdirected, one, other)()
	wrong := map[string]string{}
	for _, port := range []string{":9092", ":9093"} {
		wrong[one.host()+port], wrong[other.host()+port] = other.host()+port, one.host()+port
	}
	e.endWithoutLoss(one)
	e.endWithoutLoss(other)
	e.wires.misdirect(wrong)
	one.start()
	other.start()
	time.Sleep(e.session)
	e.pause()
	e.wires.misdirect(nil)
}
