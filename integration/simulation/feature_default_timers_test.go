//go:build integration

package simulation

import (
	"strings"
	"time"

	"github.com/firnlog/firn"
)

const (
	// sparsePause is added to each step of a client, because faults last for sessions.
	sparsePause = 3 * time.Second
	// cleanupTimeout covers the default wait of hidden records, the grace period after it, and retention checks.
	cleanupTimeout   = 90 * time.Minute
	defaultUndoLimit = 72 * time.Hour // firn.tier.undo.ms
)

// defaultTimers ignores all timers that other parts set for the nodes. The clients are slow, and the storm has two
// halves with an hour or two between them.
func defaultTimers(a *actor) {
	defaults, err := firn.LoadConfig(firn.Sources{})
	a.must("load the default configuration", err)
	a.defaultTimers, a.session = true, defaults.Quorum.SessionTimeout
}

// needShortTimers are the parts that wait for many checkpoints, or make idle time too expensive.
func needShortTimers() []string {
	return []string{
		"long-session", "more-brokers", "dedicated-controllers", "snapshots", "read-replica", "lost-checkpoint",
		"wrong-store", "old-snapshot", "clones", "quiet-stretch", "new-broker", "scrubs", "rotten-objects",
		"rotten-shards", "full-bucket",
	}
}

// idleForHours lets the clients rest past a retention check, the grace period or firn.tier.roll.ms. An idle cluster
// takes about ten seconds of CPU an hour, so it mostly spends the rest of that time shut down.
func (a *actor) idleForHours() {
	const short, grace, roll = 6 * time.Minute, 21 * time.Minute, 62 * time.Minute
	running := oneOf(a.random, short, short, short, short, grace, grace, grace, roll)
	if running == roll {
		a.rest(running)
		a.awaitActivity()
		return
	}
	down := between(a.random, time.Hour, 100*time.Minute)
	a.rest(running + down + a.session)
	time.Sleep(running)
	a.stopAll(a)
	time.Sleep(down)
	for _, n := range a.nodes() {
		n.start()
	}
	a.awaitServing(a.nodes()...)
	a.awaitActivity()
}

func isTimer(setting string) bool {
	key, _, _ := strings.Cut(setting, "=")
	return strings.HasSuffix(key, ".ms") || strings.HasSuffix(key, ".seconds")
}

// afterCleanup extends a timeout that includes the wait of hidden records, or garbage collection.
func (s *simulation) afterCleanup(timeout time.Duration) time.Duration {
	if s.defaultTimers {
		return timeout + cleanupTimeout
	}
	return timeout
}
