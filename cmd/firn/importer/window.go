package importer

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// firstWindow takes three seconds under a quota of 10 KiB/s, and minWindow four under one of 1 KiB/s.
	firstWindow = 32 << 10
	minWindow   = 4 << 10
	// openWindow is more than any transaction takes.
	openWindow = 1 << 40
	// throttledRound is how long a transaction should take under a quota.
	throttledRound = 2 * time.Second
	// slowRound is the time for a window above which it stops growing without a throttle, as on a slow network. Twice
	// that is still far below the transaction timeout.
	slowRound = 8 * time.Second
)

var errThrottled = errors.New("a quota has delayed the transaction beyond its timeout")

// throttle is a kgo hook that remembers until when the brokers throttle the run.
type throttle struct {
	mu    sync.Mutex // guards the field below
	until time.Time
}

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (t *throttle) OnBrokerThrottle(_ kgo.BrokerMetadata, interval time.Duration, afterResponse bool) {
	if !afterResponse {
		interval = 0
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.until = later(t.until, time.Now().Add(interval))
}

func (t *throttle) end() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.until
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// window limits the bytes that a producer sends before it waits for their acknowledgements. A broker throttles only
// after it has accepted a request, so a producer that began with a full buffer would feel a quota too late.
type window struct {
	size  int64
	sent  int64     // in the current round
	began time.Time // of the current round
}

func (w *window) add(bytes int64, now time.Time) {
	if w.sent == 0 {
		w.began = now
	}
	w.sent += bytes
}

// overdue reports whether a throttle, which ends at the given time, has used up the time for the current round.
func (w *window) overdue(now, throttleEnd time.Time) bool {
	return w.sent > 0 && throttleEnd.After(w.began) && later(now, throttleEnd).Sub(w.began) >= throttledRound
}

// endRound resizes the window after all its records are acknowledged.
func (w *window) endRound(now, throttleEnd time.Time) {
	took := later(now, throttleEnd).Sub(w.began)
	switch {
	case w.sent == 0:
	case throttleEnd.After(w.began):
		w.size = min(max(int64(float64(w.sent)*throttledRound.Seconds()/took.Seconds()), minWindow), 2*w.size)
	case w.sent >= w.size && took < slowRound:
		w.size *= 2
	}
	w.sent = 0
}

// mayHaveQuota returns false if the cluster confirms that no client has a produce quota. Growing the window is then
// needless, and with thousands of partitions its small batches take seconds.
func (p *producer) mayHaveQuota() bool {
	ctx, cancel := context.WithTimeout(p.client.Ctx, throttledRound)
	defer cancel()
	quotas, err := p.client.Admin.DescribeClientQuotas(ctx, false, nil)
	return err != nil || slices.ContainsFunc(quotas, func(quota kadm.DescribedClientQuota) bool {
		return slices.ContainsFunc(quota.Values, func(v kadm.ClientQuotaValue) bool { return v.Key == "producer_byte_rate" })
	})
}

// room returns how many more bytes the open transaction should take. If it is not positive, the caller must commit.
// When the window is full, room waits for its acknowledgements, and opens the next unless they were throttled. So a
// run without a quota needs no additional commits.
func (p *producer) room() int64 {
	w, throttle := &p.window, &p.recovery.throttle
	if w.sent >= w.size && !w.overdue(time.Now(), throttle.end()) && p.flush() == nil &&
		!w.overdue(time.Now(), throttle.end()) {
		w.endRound(time.Now(), throttle.end())
	}
	if p.broken != nil || w.overdue(time.Now(), throttle.end()) {
		return 0
	}
	return w.size - w.sent
}
