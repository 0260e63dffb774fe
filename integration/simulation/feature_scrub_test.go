//go:build integration

package simulation

import (
	"time"

	"github.com/firnlog/firn"
)

// frequentScrubs makes all bytes count as rested, so that each read is checked, and scrubs the logs within a run.
func frequentScrubs(a *actor) {
	a.set(setting("firn.log.scrub.interval.ms", oneOf(a.random, 5000, 20_000)))
	a.equip = append(a.equip, func(_ *node, d *firn.Dependencies) { d.Thresholds.TrustWindow = time.Nanosecond })
}
