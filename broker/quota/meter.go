package quota

import (
	"sync"
	"time"

	"github.com/firnlog/firn/internal/security/access"
)

// meterID identifies a meter by quota key and entity. Under a default quota, the entity names the actual user, client
// id or address, so that each has its own meter. Once maxMeters is reached, new clients share the default entity's
// meter.
type meterID struct {
	entity access.Entity
	key    access.QuotaKey
}

// meter measures the usage of the clients that share a quota.
type meter struct {
	total *total // shared by all meters of the quota key

	mu sync.Mutex // guards the field below
	reading
}

// reading is the state of a meter.
type reading struct {
	bucket
	source      access.Entity // the entity on which the quota is configured
	used        float64
	measured    float64 // the value of used at the last Measure
	usedAt      time.Time
	throttles   int64
	throttled   time.Duration
	throttledAt time.Time
}

// charge takes amount tokens, and returns the time until the balance is no longer negative.
func (m *meter) charge(amount, debtSeconds float64, now time.Time) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.take(amount, debtSeconds, now)
	m.used, m.usedAt = m.used+amount, now
	return m.until(0, now)
}

// admit takes amount tokens if the balance is at least needed. Otherwise it returns the time until it will be.
func (m *meter) admit(amount, needed float64, now time.Time) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.usedAt = now
	wait := m.until(needed, now)
	if wait == 0 {
		m.take(amount, maxDebtSeconds, now)
		m.used += amount
	}
	return wait
}

// read returns a copy of the meter's state, refilled up to now.
func (m *meter) read(now time.Time) reading {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fill(now)
	return m.reading
}

// throttle records a throttle time in the metrics, and returns it.
func (m *meter) throttle(wait time.Duration, now time.Time) time.Duration {
	if wait <= 0 {
		return 0
	}
	m.total.throttles.Add(1)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.throttles, m.throttled, m.throttledAt = m.throttles+1, m.throttled+wait, now
	return wait
}
