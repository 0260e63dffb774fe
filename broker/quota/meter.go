package quota

import (
	"sync"
	"time"

	"github.com/firnlog/firn/internal/access"
)

// meterID says who shares a quota: the entity for which it is set, with a client's names in the place of defaults.
type meterID struct {
	entity access.Entity
	key    access.QuotaKey
}

// meter measures what those who share a quota take.
type meter struct {
	total *total // of all meters of its key

	mu sync.Mutex // guards the field below
	reading
}

// reading is the state of a meter.
type reading struct {
	bucket
	source      access.Entity // for which the quota is set
	used        float64
	measured    float64 // what used was at the last Measure
	usedAt      time.Time
	throttles   int64
	throttled   time.Duration
	throttledAt time.Time
}

// charge takes tokens, and tells when the debt will be paid.
func (m *meter) charge(amount, debtSeconds float64, now time.Time) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.take(amount, debtSeconds, now)
	m.used, m.usedAt = m.used+amount, now
	return m.until(0, now)
}

// admit takes tokens if at least needed are there. Else it tells when they will be.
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

// read gives the state at a moment.
func (m *meter) read(now time.Time) reading {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fill(now)
	return m.reading
}

// throttle counts a wait that a client is told, and gives it back.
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
