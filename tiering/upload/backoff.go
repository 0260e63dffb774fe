package upload

import (
	"math/rand/v2"
	"time"

	"github.com/firnlog/firn/internal/retry"
)

// The first and the longest wait before something is tried again, as remote.log.manager.task.retry.backoff.* in Kafka.
const (
	retryMin = 500 * time.Millisecond
	retryMax = 30 * time.Second
)

// backoff spreads retries: each wait is drawn from twice the range of the one before it (full jitter).
type backoff struct {
	random *rand.Rand
	limit  retry.Backoff
}

func newBackoff(random *rand.Rand) *backoff {
	return &backoff{random: random, limit: retry.Backoff{Min: retryMin, Max: retryMax}}
}

func (b *backoff) next() time.Duration {
	return time.Duration(b.random.Int64N(int64(b.limit.Next()))) + 1
}

func (b *backoff) reset() { b.limit.Reset() }
