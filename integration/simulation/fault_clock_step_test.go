//go:build integration

package simulation

import "time"

// clockStep sets a node's wall clock ahead or back, and later corrects it. The step stays below the hour by which a
// record's timestamp may be ahead of the broker's clock.
func clockStep(e *episode) {
	type clockOf struct{ *node }
	n := e.target(e.nodes())
	if !e.claim(clockOf{n}) {
		return
	}
	defer e.afflict(clockStepped, n, nil)()
	step := upTo(e.random, oneOf(e.random, 3*time.Second, time.Minute, 30*time.Minute))
	e.past.mu.Lock()
	e.past.skew = max(e.past.skew, step)
	e.past.mu.Unlock()
	step = oneOf(e.random, step, -step)
	e.tracef("the clock of %v is off by %v", n, step)
	n.mostAhead.Store(max(n.mostAhead.Load(), int64(step))) // the step may end before the model's next sample
	n.mostBehind.Store(max(n.mostBehind.Load(), int64(-step)))
	n.ahead.Store(int64(step))
	time.Sleep(upTo(e.random, 8*e.session))
	e.pause()
	n.ahead.Store(0)
}
