package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/retry"
)

// alive restarts --timeout.
func (p *producer) alive() {
	p.lastAlive.Store(new(time.Now()))
	p.dialError.Store(nil)
	p.stalled.Reset(p.timeout)
}

// quietSince returns the time of the cluster's last progress. A throttle counts as progress until it ends.
func (p *producer) quietSince() time.Time {
	return later(*p.lastAlive.Load(), p.recovery.throttle.end())
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (p *producer) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err != nil {
		p.dialError.Store(&err)
	}
}

func (p *producer) checkStall() {
	if !p.waiting.Load() {
		return
	}
	if p.client.BufferedProduceRecords() > 0 && p.recovery.throttle.end().After(*p.expires.Load()) {
		// kgo would resend the requests that the broker does not read, and each would prolong the throttle.
		p.client.Cancel(errThrottled)
		return
	}
	if left := p.timeout - time.Since(p.quietSince()); left > 0 {
		p.stalled.Reset(min(left, p.timeout))
		return
	}
	cause := ""
	if err := p.dialError.Load(); err != nil {
		cause = fmt.Sprintf(" (%v)", *err)
	}
	p.client.Cancel(fmt.Errorf("the cluster has not responded for %v%s; see the broker's log, or increase --timeout",
		p.timeout, cause))
}

// wait runs do, and cancels the client if the cluster makes no progress for --timeout.
func (p *producer) wait(doing string, do func() error) error {
	if !p.producing && !p.returned.IsZero() {
		p.idle += time.Since(p.returned)
		p.recovery.progressed = p.recovery.progressed || p.idle > p.timeout // a failure now is another outage
	}
	p.alive()
	p.waiting.Store(true)
	defer p.waiting.Store(false)
	err := do()
	p.returned = time.Now()
	if errors.Is(err, context.Canceled) {
		err = cmp.Or(context.Cause(p.client.Ctx), err)
	}
	if err == nil {
		return nil
	}
	if err = fmt.Errorf("%s: %w", doing, err); isFenced(err) || isUnavailable(err) || errors.Is(err, errThrottled) {
		return outageError{err, p.quietSince()}
	}
	return err
}

// ask is like wait, but retries the request after retriable errors.
func (p *producer) ask(doing string, do func() error) error {
	return p.wait(doing, func() error { return p.retry(p.client.Ctx, do) })
}

func (p *producer) retry(ctx context.Context, do func() error) error {
	policy := untilReady(p.timeout)
	notReady := policy.Retriable
	policy.Retriable = func(err error) bool { return notReady(err) || p.client.Retriable(err) }
	return retry.Do(ctx, policy, do)
}

// untilReady returns a policy that retries retriable Kafka errors and CONCURRENT_TRANSACTIONS for up to timeout.
func untilReady(timeout time.Duration) retry.Policy {
	return retry.Policy{
		Backoff: retry.Backoff{Min: firstPause, Max: longestPause}, Limit: retry.SinceStart(timeout),
		Retriable: func(err error) bool { return kerr.IsRetriable(err) || errors.Is(err, kerr.ConcurrentTransactions) },
	}
}
