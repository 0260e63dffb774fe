package backup

import (
	"context"
	"math"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/kafka"
)

type metrics struct {
	points, failures, objects, bytes, paused prometheus.Counter
}

func newMetrics(registerer prometheus.Registerer) metrics {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		if registerer != nil {
			registerer.MustRegister(c)
		}
		return c
	}
	return metrics{
		points:   counter("firn_backup_points_total", "Restore points that this node has written as the controller."),
		failures: counter("firn_backup_failed_rounds_total", "Rounds that gave no complete restore point."),
		objects:  counter("firn_backup_objects_total", "Backup objects that this broker has uploaded."),
		bytes:    counter("firn_backup_bytes_total", "Bytes of the backup objects that this broker has uploaded."),
		paused: counter("firn_backup_paused_seconds_total",
			"Seconds for which this broker has paused its high watermarks for restore points."),
	}
}

var (
	riskDesc = prometheus.NewDesc("firn_tier_at_risk_age_seconds",
		"Age of the oldest record that a restore would lack, in the led partitions that the backup covers or not; "+
			"0 if there is none, and NaN if none is known but some were not checked.", []string{"backup"}, nil)
	uncheckedDesc = prometheus.NewDesc("firn_tier_at_risk_unchecked_partitions",
		"Partitions that firn_tier_at_risk_age_seconds lacks: offline logs and, on the controller, those without a leader.",
		nil, nil)
	completeDesc = prometheus.NewDesc("firn_backup_complete_age_seconds",
		"Time since the last complete round of the backup; NaN unless this node takes the restore points.", nil, nil)
)

// collector computes the gauges at each scrape.
type collector struct{ *Service }

// Describe implements prometheus.Collector.
func (c collector) Describe(descriptions chan<- *prometheus.Desc) {
	descriptions <- riskDesc
	descriptions <- uncheckedDesc
	descriptions <- completeDesc
}

// Collect implements prometheus.Collector.
func (c collector) Collect(metrics chan<- prometheus.Metric) {
	status, sinceComplete := c.Status(), math.NaN()
	if status.Controls {
		sinceComplete = status.SinceComplete.Seconds()
	}
	oldest, unchecked := map[bool]float64{}, c.leaderless(status.Interval > 0)
	for _, risk := range c.Risks(context.Background(), kafka.TopicID{}) {
		if risk.Age == Unchecked {
			unchecked++
		} else {
			oldest[risk.Covered] = max(oldest[risk.Covered], risk.Age.Seconds())
		}
	}
	for _, covered := range []bool{false, true} {
		age := oldest[covered]
		if age == 0 && unchecked > 0 {
			age = math.NaN()
		}
		metrics <- prometheus.MustNewConstMetric(riskDesc, prometheus.GaugeValue, age, strconv.FormatBool(covered))
	}
	metrics <- prometheus.MustNewConstMetric(uncheckedDesc, prometheus.GaugeValue, float64(unchecked))
	metrics <- prometheus.MustNewConstMetric(completeDesc, prometheus.GaugeValue, sinceComplete)
}

// leaderless counts the partitions whose Risk no broker reports because they have no leader. It returns 0 unless this
// node is the controller.
func (c collector) leaderless(backupOn bool) (count int) {
	img := c.options.Metadata.Image()
	if img.Controller != c.options.NodeID || img.Counts().Leaderless == 0 {
		return 0
	}
	for topic := range img.Topics() {
		for _, p := range topic.Partitions {
			if p.Leader == kafka.NoBroker && HasRisk(topic, backupOn) {
				count++
			}
		}
	}
	return count
}
