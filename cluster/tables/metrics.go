package tables

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Collector is a Prometheus collector for the tables that a broker exports.
type Collector struct {
	manager *Manager

	lag, through, rows, dead, missed, misfits, failures, restarts *prometheus.Desc
}

// NewCollector returns the collector of a Manager.
func NewCollector(manager *Manager) *Collector {
	byTopic := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, []string{"topic"}, nil)
	}
	return &Collector{
		manager: manager,
		lag:     byTopic("firn_export_lag_seconds", "Time since the table's export had read all committed records."),
		through: byTopic("firn_export_complete_through_timestamp_seconds",
			"Unix time before which every committed record is in the topic's table, apart from accepted misfits."),
		rows:     byTopic("firn_export_rows_total", "Rows written to the topic's table."),
		dead:     byTopic("firn_export_dead_letters_total", "Records that could not be converted to rows."),
		missed:   byTopic("firn_export_missed_offsets_total", "Offsets that were deleted before they were exported."),
		misfits:  byTopic("firn_export_misfits", "Records, values and changes that the topic's table lacks."),
		failures: byTopic("firn_export_failures_total", "Failed exports to the topic's table."),
		restarts: prometheus.NewDesc("firn_export_process_failures_total",
			"Times that the export process has died or could not be started.", nil, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *Collector) Describe(descs chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{
		c.lag, c.through, c.rows, c.dead, c.missed, c.misfits, c.failures, c.restarts,
	} {
		descs <- desc
	}
}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(metrics chan<- prometheus.Metric) {
	count := func(desc *prometheus.Desc, n int64, labels ...string) {
		metrics <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(n), labels...)
	}
	for _, s := range c.manager.Statuses() {
		metrics <- prometheus.MustNewConstMetric(c.lag, prometheus.GaugeValue, s.Lag.Seconds(), s.Topic)
		metrics <- prometheus.MustNewConstMetric(c.misfits, prometheus.GaugeValue, float64(s.Misfits.Count), s.Topic)
		if through, err := time.Parse(time.RFC3339, s.CompleteThrough); err == nil {
			seconds := float64(through.UnixMilli()) / 1000
			metrics <- prometheus.MustNewConstMetric(c.through, prometheus.GaugeValue, seconds, s.Topic)
		}
		count(c.rows, s.Rows, s.Topic)
		count(c.dead, s.DeadLetters, s.Topic)
		count(c.missed, s.Missed, s.Topic)
		count(c.failures, s.Failures, s.Topic)
	}
	c.manager.mu.Lock()
	restarts := c.manager.restarts
	c.manager.mu.Unlock()
	count(c.restarts, restarts)
}
