// Package retry provides a retry loop, exponential backoff, and a sleep that a context or a signal can interrupt.
// Callers decide which errors are retriable and when to give up.
package retry

import (
	"context"
	"time"
)

// Sleep waits for d. If ctx ends first, it returns ctx.Err().
func Sleep(ctx context.Context, d time.Duration) error { return SleepUntil(ctx, d, nil) }

// SleepUntil is like Sleep, but returns nil early when it receives from wake, which may be nil.
func SleepUntil(ctx context.Context, d time.Duration, wake <-chan struct{}) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
	case <-wake:
	}
	return nil
}

// Wake signals a channel of capacity 1 without blocking. It does nothing if a signal is already pending.
func Wake(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// Backoff is a delay that starts at Min and doubles up to Max. It is not safe for concurrent use.
type Backoff struct {
	Min, Max time.Duration

	last time.Duration
}

// Next returns the delay before the next attempt.
func (b *Backoff) Next() time.Duration {
	b.last = b.Peek()
	return b.last
}

// Peek returns what Next will return.
func (b *Backoff) Peek() time.Duration { return min(max(2*b.last, b.Min), b.Max) }

// Reset makes the next delay Min again.
func (b *Backoff) Reset() { b.last = 0 }
