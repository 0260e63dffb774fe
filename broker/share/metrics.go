package share

import (
	"maps"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/share/window"
)

const (
	// keepStats is how long a group's counters are normally kept after its last share partition on this broker has closed.
	// It is also how long Problems reports dropped dead letters.
	keepStats = time.Hour
	// maxIdleStats limits the counters kept for idle groups. While more groups than this are tracked, a group's counters
	// are dropped as soon as its last share partition closes.
	maxIdleStats = 1000
)

type groupStats struct {
	mu     sync.Mutex // guards the field below; stats.mu is taken under it
	byName map[string]*stats
}

type stats struct {
	group      string
	partitions int       // the number of the group's open share partitions; guarded by groupStats.mu
	closedAt   time.Time // when one of the group's share partitions last closed; guarded by groupStats.mu

	mu sync.Mutex // guards the field below; no other lock is taken under it
	totals
}

type totals struct {
	window.Counts
	written, dropped int64   // numbers of dead letters
	lastDrop         failure // when and why dead letters were last dropped; its error is cleared when one is written
}

func (g *groupStats) open(group string) *stats {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.byName[group]
	if s == nil {
		s = &stats{group: group}
		g.byName[group] = s
	}
	s.partitions++
	return s
}

func (g *groupStats) close(s *stats) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s.partitions, s.closedAt = s.partitions-1, time.Now()
	if read := s.read(); s.partitions == 0 &&
		(len(g.byName) > maxIdleStats || read.Acquired+read.Expired+read.written+read.dropped == 0) {
		delete(g.byName, s.group)
	}
}

func (g *groupStats) read() map[string]totals {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.byName, func(_ string, s *stats) bool {
		return s.partitions == 0 && time.Since(s.closedAt) > keepStats
	})
	all := make(map[string]totals, len(g.byName))
	for group, s := range g.byName {
		all[group] = s.read()
	}
	return all
}

func (s *stats) read() totals {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.totals
}

func (s *stats) add(counts window.Counts) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Acquired += counts.Acquired
	s.Accepted += counts.Accepted
	s.Released += counts.Released
	s.Rejected += counts.Rejected
	s.TimedOut += counts.TimedOut
	s.Dead += counts.Dead
	s.Expired += counts.Expired
}

// noteLetters counts n dead letters as written or, if dropped is not nil, as dropped with that error.
func (s *stats) noteLetters(n int, dropped error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastDrop = (failure{time.Now(), dropped})
	if dropped == nil {
		s.written += int64(n)
	} else {
		s.dropped += int64(n)
	}
}

type collector struct {
	manager                                *Manager
	sessions, partitions, records, letters *prometheus.Desc
}

// NewCollector returns a Prometheus collector for the metrics of m.
func NewCollector(m *Manager) prometheus.Collector {
	return &collector{
		manager:  m,
		sessions: prometheus.NewDesc("firn_share_sessions", "Open share sessions.", nil, nil),
		partitions: prometheus.NewDesc("firn_share_partitions",
			"Pairs of share group and partition that this broker has in memory.", nil, nil),
		records: prometheus.NewDesc("firn_share_records_total",
			"Records of a share group in the partitions that this broker leads, by event.",
			[]string{"sharegroup", "event"}, nil),
		letters: prometheus.NewDesc("firn_share_dead_letters_total",
			"Dead letters of a share group that were written, or dropped.",
			[]string{"sharegroup", "result"}, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(into chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{c.sessions, c.partitions, c.records, c.letters} {
		into <- desc
	}
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(into chan<- prometheus.Metric) {
	m := c.manager
	m.mu.Lock()
	sessions, partitions := len(m.sessions), len(m.partitions)
	m.mu.Unlock()
	into <- prometheus.MustNewConstMetric(c.sessions, prometheus.GaugeValue, float64(sessions))
	into <- prometheus.MustNewConstMetric(c.partitions, prometheus.GaugeValue, float64(partitions))
	for group, t := range m.groups.read() {
		if !utf8.ValidString(group) { // Prometheus labels must be valid UTF-8
			continue
		}
		count := func(desc *prometheus.Desc, label string, n int64) {
			into <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(n), group, label)
		}
		count(c.records, "acquired", t.Acquired)
		count(c.records, "accepted", t.Accepted)
		count(c.records, "released", t.Released)
		count(c.records, "rejected", t.Rejected)
		count(c.records, "timed_out", t.TimedOut)
		count(c.records, "dead", t.Dead)
		count(c.records, "expired", t.Expired)
		count(c.letters, "written", t.written)
		count(c.letters, "dropped", t.dropped)
	}
}
