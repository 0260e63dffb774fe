package retry

import (
	"context"
	"time"
)

// Policy controls when Do retries a failed attempt. Backoff and Retriable are required.
type Policy struct {
	Backoff   Backoff
	Retriable func(error) bool
	// Limit decides when to give up. If it is nil, Do retries until the context ends.
	Limit Limit
	// MinDelay, if not nil, returns the minimum delay before a retry after the given error, such as HTTP's Retry-After.
	MinDelay func(error) time.Duration
	// Interrupted supplies the error that Do returns if the context ends during a backoff delay. If Interrupted is nil, Do
	// returns the last attempt's error.
	Interrupted func(context.Context) error
}

// Limit reports whether to give up after a failed attempt. It never interrupts an attempt or a wait.
type Limit func(attempts int, started, firstFailed time.Time) bool

// Attempts allows n attempts in total.
func Attempts(n int) Limit {
	return func(attempts int, _, _ time.Time) bool { return attempts >= n }
}

// SinceStart gives up once more than d has passed since the first attempt started.
func SinceStart(d time.Duration) Limit {
	return func(_ int, started, _ time.Time) bool { return time.Since(started) > d }
}

// SinceFailure returns a Limit that gives up once d has passed since the first attempt failed. Unlike SinceStart, it
// allows a retry even if the first attempt took longer than d.
func SinceFailure(d time.Duration) Limit {
	return func(_ int, _, firstFailed time.Time) bool { return time.Since(firstFailed) >= d }
}

// Do calls attempt, at least once, until it succeeds, fails with a non-retriable error, reaches the policy's limit, or
// ctx ends. It returns the last attempt's error, except as described at Policy.Interrupted.
func Do(ctx context.Context, policy Policy, attempt func() error) error {
	started := time.Now()
	err := attempt()
	for n, firstFailed := 1, time.Now(); err != nil && policy.Retriable(err); n++ {
		if policy.Limit != nil && policy.Limit(n, started, firstFailed) {
			break
		}
		delay := policy.Backoff.Next()
		if policy.MinDelay != nil {
			delay = max(delay, policy.MinDelay(err))
		}
		if Sleep(ctx, delay) != nil {
			if policy.Interrupted != nil {
				return policy.Interrupted(ctx)
			}
			break
		}
		err = attempt()
	}
	return err
}
