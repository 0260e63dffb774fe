package objectstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/system/watchdog"
)

// RetryPolicy sets the attempts, timeouts and backoff of a request.
type RetryPolicy struct {
	// Attempts is the total number of attempts. The default of 8 rides out an outage of about six seconds. Callers that
	// can wait longer use their own retry loop.
	Attempts int
	// AttemptTimeout is how long one attempt may make no progress. Default 30 s.
	AttemptTimeout time.Duration
	// MinBytesPerSecond is the slowest rate at which the store is assumed to process a request's data. No progress is
	// visible during that processing, so its duration is added to AttemptTimeout. The default is 1 MiB/s.
	MinBytesPerSecond int64
	// BackoffBase and BackoffMax bound the wait after the nth failed attempt. The wait is drawn at random from [0,
	// min(BackoffMax, BackoffBase·2ⁿ⁻¹)], so that clients that failed together do not retry together. The defaults are 100
	// ms and 20 s.
	BackoffBase time.Duration
	BackoffMax  time.Duration
}

// DefaultRetryPolicy returns the retry policy that a node uses.
func DefaultRetryPolicy() RetryPolicy {
	return RetryPolicy{Attempts: 8, AttemptTimeout: 30 * time.Second, MinBytesPerSecond: 1 << 20,
		BackoffBase: 100 * time.Millisecond, BackoffMax: 20 * time.Second}
}

// Retrier retries a request until it succeeds, fails permanently or runs out of attempts.
type Retrier struct {
	logger *slog.Logger
	policy RetryPolicy
	retry  func(Operation) // called before each retry

	mu  sync.Mutex // guards rng, which is not safe for concurrent use
	rng *rand.Rand
}

// NewRetrier makes a retrier that draws its waits from rng.
func NewRetrier(logger *slog.Logger, rng *rand.Rand, policy RetryPolicy) *Retrier {
	return &Retrier{logger: logger, rng: rng, policy: policy, retry: func(Operation) {}}
}

// Attempt describes a request to a Retrier.
type Attempt struct {
	Operation Operation
	Key       string
	Bytes     int64 // payload size that the request uploads or downloads
	untimed   bool  // true to skip the attempt timeout, for an operation whose individual requests have their own
	// extraTime is added to the timeouts of the attempt.
	extraTime time.Duration
}

const (
	// A buffering proxy can make a slow upload look stalled. So each time an upload larger than slowLinkBytes stalls or
	// times out, the extra timeout for its next attempt (Attempt.extraTime) doubles and grows by extraTimeStep, up to
	// maxExtraTime. maxExtraTime plus the idle timeout is less than the default upload deadline.
	slowLinkBytes = 256 << 10
	extraTimeStep = 15 * time.Second
	maxExtraTime  = 225 * time.Second
)

type extraTimeKey struct{}

// ExtraTimeout returns the extra time that a Retrier has granted the current attempt because earlier attempts stalled.
// Add it to the request's timeouts.
func ExtraTimeout(ctx context.Context) time.Duration {
	extraTime, _ := ctx.Value(extraTimeKey{}).(time.Duration)
	return extraTime
}

// noteFailure extends the timeouts of the next attempt if a large upload has stalled or timed out.
func (a *Attempt) noteFailure(failure *Error) {
	if a.Operation == OpPut && a.Bytes > slowLinkBytes && (failure.Status == "stalled" || failure.Status == "timeout") {
		a.extraTime = min(2*a.extraTime+extraTimeStep, maxExtraTime)
	}
}

// Do calls attempt, and retries it with backoff while it returns an *Error of kind ErrUnavailable, up to the policy's
// limit. An error that a nested Do has already retried is not retried again.
func (r *Retrier) Do(ctx context.Context, what Attempt, attempt func(ctx context.Context) error) error {
	for n := 1; ; n++ {
		err := r.try(ctx, what, attempt)
		if err == nil {
			watchdog.Progress(ctx)
			return nil
		}
		var failure *Error
		if !errors.As(err, &failure) {
			return err
		}
		if ctx.Err() != nil || failure.Kind != ErrUnavailable || failure.Attempts > 1 || n >= r.policy.Attempts {
			if failure.Attempts == 0 {
				counted := *failure
				counted.Attempts = n
				failure = &counted
			}
			return failure
		}
		what.noteFailure(failure)
		wait := r.backoff(n)
		r.logger.Warn("object store request failed, retrying", "operation", failure.Operation, "bucket", failure.Bucket,
			"key", failure.Key, "status", failure.Status, "attempt", n, "wait", wait, "err", failure.Err)
		if retry.Sleep(ctx, wait) != nil {
			return &Error{Operation: failure.Operation, Bucket: failure.Bucket, Key: failure.Key, Status: "cancelled",
				Attempts: n, Err: fmt.Errorf("%w while waiting to retry after: %s", ctx.Err(), failure.Error())}
		}
		r.retry(what.Operation)
	}
}

// try makes one attempt. Its timeout counts as ErrUnavailable, unless the caller's context has ended too.
func (r *Retrier) try(ctx context.Context, what Attempt, attempt func(ctx context.Context) error) error {
	if what.untimed {
		return attempt(ctx)
	}
	timeout := r.policy.AttemptTimeout + what.extraTime + time.Duration(what.Bytes/r.policy.MinBytesPerSecond)*time.Second
	attemptCtx, cancel := watchdog.WithTimeout(context.WithValue(ctx, extraTimeKey{}, what.extraTime), timeout)
	defer cancel()
	err := attempt(attemptCtx)
	var failure *Error
	if attemptCtx.Err() == nil || ctx.Err() != nil || !errors.As(err, &failure) || failure.Kind != nil {
		return err
	}
	return &Error{Operation: failure.Operation, Bucket: failure.Bucket, Key: failure.Key, Status: "timeout",
		Kind: ErrUnavailable, Err: fmt.Errorf("timed out after %s without progress", timeout)}
}

// Random returns a random number. It is safe for concurrent use.
func (r *Retrier) Random() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rng.Uint64()
}

func (r *Retrier) backoff(attempt int) time.Duration {
	bound := r.policy.BackoffMax
	if attempt < 32 { // the shift could overflow for later attempts, which use BackoffMax anyway
		bound = min(bound, r.policy.BackoffBase<<(attempt-1))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Duration(r.rng.Int64N(int64(bound) + 1))
}
