//go:build integration

package simulation

import "time"

// slowDisk makes each sync take longer: a little, or about as long as a node may take before it counts as sick.
func slowDisk(e *episode) {
	if n := e.victimDisk(e.nodes()); n != nil {
		defer e.afflict(diskSlow, n, nil)()
		by := upTo(e.random, oneOf(e.random, e.session/10, e.session/2, 2*e.session))
		n.impair(func(i *impairment) { i.slowBy = by })
		time.Sleep(e.session)
		e.pause()
		n.impair(func(i *impairment) { i.slowBy = 0 })
	}
}
