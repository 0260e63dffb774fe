package routes

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/verdict"
)

const (
	// checkInterval is the shortest time between two checks, however often the node is scraped.
	checkInterval = 10 * time.Second
	// scrapeWait is how long a scrape waits for a check. It then gets the previous result.
	scrapeWait = time.Second
	// resultLifetime is how long a result is exported. It exceeds the longest usual scrape interval, two minutes.
	resultLifetime = 3 * time.Minute
)

// HealthMetrics exports the findings of Health. Only a scrape starts a check, so it costs nothing without Prometheus.
// The series name no topic, group or node: there is at most one for each check and severity.
type HealthMetrics struct {
	health                      *Health
	ready                       func() bool
	findings, complete, restore *prometheus.Desc
	wake                        chan struct{}

	mu      sync.Mutex
	last    checkResult
	pending chan struct{} // closed when the requested check has ended; nil if there is none
}

type findingKind struct{ check, severity string }

type checkResult struct {
	at       time.Time
	counts   map[findingKind]int
	complete bool
	restore  string // the state of the verdict; "" if there is none
}

// NewHealthMetrics returns the collector for h. It checks only while ready returns true, which implies that Run is
// running.
func NewHealthMetrics(h *Health, ready func() bool) *HealthMetrics {
	return &HealthMetrics{
		health: h, ready: ready, wake: make(chan struct{}, 1),
		findings: prometheus.NewDesc("firn_health_findings",
			"Partitions, nodes or other objects that a finding of the cluster's health is about.",
			[]string{"check", "severity"}, nil),
		complete: prometheus.NewDesc("firn_health_complete",
			"1 if this node has recently checked the controller and all unfenced brokers, otherwise 0.", nil, nil),
		restore: prometheus.NewDesc("firn_restore_state",
			"1 for the state that a restore of the cluster would have now, and 0 for the others.", []string{"state"}, nil),
	}
}

// Run performs the checks that scrapes request, until ctx ends.
func (m *HealthMetrics) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-m.wake:
		}
		result := resultOf(m.health.gather(ctx))
		m.mu.Lock()
		if ctx.Err() == nil { // an interrupted check finds all nodes silent
			m.last = result
		}
		close(m.pending)
		m.pending = nil
		m.mu.Unlock()
	}
}

func resultOf(facts *health.Facts) checkResult {
	reported := map[kafka.BrokerID]bool{}
	for i := range facts.Reports {
		reported[facts.Reports[i].Node] = true
	}
	result := checkResult{at: facts.Now, counts: map[findingKind]int{}, complete: reported[facts.Quorum.Leader]}
	for _, broker := range facts.Image.AliveBrokers() {
		result.complete = result.complete && reported[broker.ID]
	}
	none := func(string) bool { return false }
	judged := health.Judge(facts, health.Sight{Topic: none, Group: none})
	if judged.Risk != nil {
		result.restore = judged.Risk.State
	}
	for _, finding := range judged.Findings {
		result.counts[findingKind{finding.Check, finding.Severity}] += finding.Count
	}
	return result
}

// Describe implements prometheus.Collector.
func (m *HealthMetrics) Describe(descriptions chan<- *prometheus.Desc) {
	descriptions <- m.findings
	descriptions <- m.complete
	descriptions <- m.restore
}

// Collect implements prometheus.Collector.
func (m *HealthMetrics) Collect(metrics chan<- prometheus.Metric) {
	result, complete := m.current(), 0.0
	for kind, count := range result.counts {
		metrics <- prometheus.MustNewConstMetric(m.findings, prometheus.GaugeValue, float64(count), kind.check, kind.severity)
	}
	if result.complete {
		complete = 1
	}
	metrics <- prometheus.MustNewConstMetric(m.complete, prometheus.GaugeValue, complete)
	if result.restore == "" {
		return
	}
	for _, state := range verdict.States() {
		value := 0.0
		if state == result.restore {
			value = 1
		}
		metrics <- prometheus.MustNewConstMetric(m.restore, prometheus.GaugeValue, value, state)
	}
}

// current returns the newest result that is available within scrapeWait, or the zero value if that is too old.
func (m *HealthMetrics) current() checkResult {
	if !m.ready() {
		return checkResult{}
	}
	m.mu.Lock()
	if m.pending == nil && time.Since(m.last.at) >= checkInterval {
		m.pending = make(chan struct{})
		retry.Wake(m.wake)
	}
	pending := m.pending
	m.mu.Unlock()
	if pending != nil {
		timeout := time.NewTimer(scrapeWait)
		defer timeout.Stop()
		select {
		case <-pending:
		case <-timeout.C:
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.last.at) > resultLifetime {
		return checkResult{}
	}
	return m.last
}
