package simulation

import "time"

// quietStretch has the clients rest for minutes, in which long timers expire. Other faults last through it.
func quietStretch(e *episode) { e.keepQuiet(between(e.random, time.Minute, 11*time.Minute)) }
