//go:build integration

package simulation

import "time"

// longSession leaves room to detect a silent broker, which takes at least two seconds.
const longSession = 5 * time.Second

// earlyFailOver replaces dead and silent nodes before their sessions expire, as the default settings do.
func earlyFailOver(a *actor) { a.set("firn.early.failover.enable=true") }
