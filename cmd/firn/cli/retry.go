package cli

import (
	"context"
	"errors"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/retry"
)

// Retriable reports whether err may be transient, as during a leader election, a broker restart or a coordinator's
// loading.
func (s *Session) Retriable(err error) bool {
	if errors.Is(err, kerr.UnknownTopicOrPartition) { // not retriable, because kgo has already refreshed its metadata
		return false
	}
	return kerr.IsRetriable(err) || s.brokerDown(err)
}

// brokerDown reports whether err is a refused connection. It returns false in a single-broker cluster, where no other
// broker could take over.
func (s *Session) brokerDown(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) && len(s.DiscoveredBrokers()) != 1
}

// Retry calls attempt, which sends requests to partition leaders, until it succeeds, fails permanently or times out. It
// covers errors that kgo does not retry itself: OFFSET_NOT_AVAILABLE, a partition without a leader, and a leader that
// refuses connections.
func (s *Session) Retry(attempt func() error) error { return s.retryWhile(s.Retriable, attempt) }

// RetryCoordinator repeats a request while its coordinator refuses connections. kgo retries other errors itself, but
// not a refused connection for a request that may go to several coordinators.
func RetryCoordinator[T any](s *Session, request func() (T, error)) (response T, err error) {
	err = s.retryWhile(s.brokerDown, func() (err error) {
		if response, err = request(); s.brokerDown(err) {
			s.forgetDeadCoordinators()
		}
		return err
	})
	return response, err
}

// forgetDeadCoordinators makes kgo drop its cached coordinators on unreachable brokers. kgo does that when a retriable
// request to the broker fails, so this sends one to each broker.
func (s *Session) forgetDeadCoordinators() {
	ctx, cancel := context.WithTimeout(s.Ctx, 500*time.Millisecond)
	defer cancel()
	var probes sync.WaitGroup
	for _, broker := range s.DiscoveredBrokers() {
		probes.Go(func() {
			_, _ = broker.RetriableRequest(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
		})
	}
	probes.Wait()
}

func (s *Session) retryWhile(retriable func(error) bool, attempt func() error) error {
	return retry.Do(s.Ctx, retry.Policy{
		Backoff: retry.Backoff{Min: 50 * time.Millisecond, Max: 500 * time.Millisecond},
		Limit:   retry.SinceStart(retryTimeout), Retriable: retriable, Interrupted: context.Cause,
	}, attempt)
}
