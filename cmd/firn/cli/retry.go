package cli

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/internal/retry"
)

// Retriable reports whether an election, a restart or a loading coordinator can explain an error.
func (s *Session) Retriable(err error) bool {
	if errors.Is(err, kerr.UnknownTopicOrPartition) { // kgo has confirmed it with new metadata
		return false
	}
	return kerr.IsRetriable(err) || errors.Is(err, syscall.ECONNREFUSED) && len(s.DiscoveredBrokers()) != 1
}

// Retry repeats requests to partition leaders until they succeed, fail for good, or time out. kgo retries only some of
// their errors: not OFFSET_NOT_AVAILABLE, a partition without a leader, or a leader that refuses connections.
func (s *Session) Retry(attempt func() error) error {
	return retry.Do(s.Ctx, retry.Policy{
		Backoff: retry.Backoff{Min: 50 * time.Millisecond, Max: 500 * time.Millisecond},
		Limit:   retry.SinceStart(retryTimeout), Retriable: s.Retriable, Interrupted: context.Cause,
	}, attempt)
}
