package upload

import (
	"math/rand/v2"
	"time"

	"github.com/firnlog/firn/internal/retry"
)

// retryMin and retryMax are the initial and maximum retry backoff, like Kafka's remote.log.manager.task.retry.backoff.*
// settings.
const (
	retryMin = 500 * time.Millisecond
	retryMax = 30 * time.Second
)

// backoff is exponential backoff with full jitter: each delay is random, up to a limit that doubles until it reaches
// retryMax.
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
