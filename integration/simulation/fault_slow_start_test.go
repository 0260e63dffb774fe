//go:build integration

package simulation

import "github.com/firnlog/firn/integration/machine"

// slowStart restarts a node at once, as systemd does, and has it take long to open its logs. It votes meanwhile, and
// may become the controller. Sometimes it crashes again before it serves.
func slowStart(e *episode) {
	n := e.victim(e.nodes())
	if n == nil || !e.claim(diskOf{n}) {
		return
	}
	e.endSomehow(n)
	end := e.afflict(diskHung, n, nil)
	if e.random.IntN(3) > 0 {
		n.impair(func(i *impairment) { i.logsHang = true })
		n.start()
		e.lastSick(n)
	} else {
		n.impair(func(i *impairment) { i.slowBy = upTo(e.random, e.session/4) })
		n.start()
		e.pause()
	}
	again := e.random.IntN(2) == 0
	if again {
		e.crash(oneOf(e.random, machine.LoseNothing, machine.LoseSome), n)
	}
	n.impair(func(i *impairment) { i.logsHang, i.slowBy = false, 0 })
	end()
	if again {
		n.start()
	}
}
