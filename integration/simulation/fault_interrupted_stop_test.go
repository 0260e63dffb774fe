//go:build integration

package simulation

import (
	"sync"
	"time"

	"github.com/firnlog/firn/integration/machine"
)

// interruptedStop crashes a node in the middle of its shutdown.
func interruptedStop(e *episode) {
	n := e.victim(e.nodes())
	if n == nil {
		return
	}
	var stopping sync.WaitGroup
	stopping.Go(func() { _ = n.stop() })
	time.Sleep(upTo(e.random, oneOf(e.random, 10*time.Millisecond, 100*time.Millisecond, e.session)))
	e.crash(oneOf(e.random, machine.LoseNothing, machine.LoseSome, machine.LoseAllUnsynced), n)
	stopping.Wait()
	e.pause()
	n.start()
}
