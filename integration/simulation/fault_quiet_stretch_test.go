//go:build integration

package simulation

import "time"

// quietStretch has the clients rest for minutes, in which long timers expire. Other faults last through it.
func quietStretch(e *episode) { e.keepQuiet(between(e.random, time.Minute, 11*time.Minute)) }

// shortRest has the clients rest for a few seconds, so that all records are replicated, flushed and uploaded.
func shortRest(e *episode) {
	e.rest(between(e.random, 2*e.session, 8*e.session))
	e.awaitActivity()
}
