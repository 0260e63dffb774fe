package limit

import (
	"context"
	"math"
	"sync"
	"time"
)

// Bytes is a byte rate limiter. A caller waits until enough time has passed at that rate for all earlier bytes, and
// then proceeds at full speed. Callers are served in order of arrival. It is safe for concurrent use.
type Bytes struct {
	turn chan struct{} // queues the callers of Spend; held by the caller that is next to proceed

	mu      sync.Mutex // guards the fields below
	rate    float64    // bytes per second; 0 means no limit
	debt    float64    // bytes spent ahead of the rate as of b.at; negative means unused allowance
	at      time.Time
	changed chan struct{} // closed when the rate has changed
}

const (
	// credit is the maximum idle time for which a limiter accumulates unused allowance. Timers fire late, so without any
	// credit a caller that spends small amounts would never reach the rate.
	credit = 5 * time.Millisecond
	// shortest is the minimum wait, because shorter timers overshoot.
	shortest = time.Millisecond
)

// NewBytes returns a limiter with a rate in bytes per second. See SetRate.
func NewBytes(perSecond float64) *Bytes {
	b := &Bytes{turn: make(chan struct{}, 1), changed: make(chan struct{})}
	b.SetRate(perSecond)
	return b
}

// SetRate changes the rate, also for waiting callers. A rate of 0 or less means no limit. So does math.MaxInt64 or
// more, as in Kafka's settings.
func (b *Bytes) SetRate(perSecond float64) {
	if perSecond < 0 || perSecond >= math.MaxInt64 {
		perSecond = 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if perSecond == b.rate {
		return
	}
	b.pay(time.Now())
	b.rate = perSecond
	close(b.changed)
	b.changed = make(chan struct{})
}

// Spend waits until the bytes may be transferred, and returns how long it waited. The bytes count even if the transfer
// then fails. Spend fails only if ctx ends.
func (b *Bytes) Spend(ctx context.Context, bytes int64) (waited time.Duration, err error) {
	began := time.Now()
	select {
	case b.turn <- struct{}{}:
		defer func() { <-b.turn }()
	case <-ctx.Done():
		return time.Since(began), ctx.Err()
	}
	for {
		wait, changed := b.try(bytes)
		if wait == 0 {
			return time.Since(began), nil
		}
		timer := time.NewTimer(wait)
		select {
		case <-ctx.Done():
			timer.Stop()
			return time.Since(began), ctx.Err()
		case <-timer.C:
		case <-changed:
			timer.Stop()
		}
	}
}

// Charge counts bytes against the rate without waiting, so that the callers of Spend wait for them.
func (b *Bytes) Charge(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.rate > 0 {
		b.pay(time.Now())
		b.debt += float64(bytes)
	}
}

// Owed reports whether callers have spent bytes ahead of the rate, so that Spend would wait.
func (b *Bytes) Owed() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pay(time.Now())
	return b.rate > 0 && b.debt > 0
}

// try spends the bytes, or returns how long to wait at the current rate.
func (b *Bytes) try(bytes int64) (wait time.Duration, changed <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.rate == 0 {
		b.debt = 0
		return 0, nil
	}
	b.pay(time.Now())
	if b.debt <= 0 {
		b.debt += float64(bytes)
		return 0, nil
	}
	return max(time.Duration(b.debt/b.rate*float64(time.Second)), shortest), b.changed
}

// pay reduces the debt for the elapsed time. The caller holds mu.
func (b *Bytes) pay(now time.Time) {
	b.debt = max(-b.rate*credit.Seconds(), b.debt-b.rate*now.Sub(b.at).Seconds())
	b.at = now
}
