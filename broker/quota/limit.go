package quota

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// Limit is a broker-wide byte rate limit for one kind of traffic. The zero value is unlimited.
type Limit struct {
	set   atomic.Bool
	bytes atomic.Int64 // total bytes charged while a limit was set

	mu     sync.Mutex // guards the field below
	bucket bucket
}

// Traffic holds the broker-wide rate limits for replication and remote reads. They are separate from client quotas.
type Traffic struct {
	// Leader and Follower limit the rates at which throttled replicas send and fetch (KIP-73).
	Leader, Follower Limit
	// Remote limits the rate at which consumers read from the object store (KIP-956).
	Remote Limit
}

// Configure applies the rates of a configuration.
func (t *Traffic) Configure(config Config) {
	t.Leader.configure(config.LeaderRate, config.Replication)
	t.Follower.configure(config.FollowerRate, config.Replication)
	t.Remote.configure(config.RemoteRate, config.Remote)
}

func (l *Limit) configure(bytesPerSecond int64, window Window) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.set.Swap(bytesPerSecond != math.MaxInt64) {
		l.bucket = bucket{burst: window.burst()}
	}
	l.bucket.setRate(float64(max(bytesPerSecond, 1)), time.Now())
}

// Wait returns how long traffic must pause to get back within the limit. It returns 0 if the limit is not exceeded or
// not set.
func (l *Limit) Wait() time.Duration {
	if !l.set.Load() {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bucket.until(0, time.Now())
}

// Charge counts bytes against the limit. It is for traffic that pauses while Wait returns a positive time.
func (l *Limit) Charge(bytes int) { l.take(bytes, maxDebtSeconds) }

// ChargeUrgent counts bytes of traffic that is never throttled. They reduce the rate left for other traffic, but
// build up at most ten seconds of debt.
func (l *Limit) ChargeUrgent(bytes int) {
	const debtSeconds = 10
	l.take(bytes, debtSeconds)
}

func (l *Limit) take(bytes int, debtSeconds float64) {
	if !l.set.Load() {
		return
	}
	l.bytes.Add(int64(bytes))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bucket.take(float64(bytes), debtSeconds, time.Now())
}
