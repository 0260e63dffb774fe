package registry

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/registry"
)

// Metrics holds the metrics of a registry listener.
type Metrics struct{ requests *prometheus.CounterVec }

// NewMetrics creates and registers the metrics. status returns the registry's statistics on this node, and an error if
// the node cannot read _schemas.
func NewMetrics(registerer prometheus.Registerer, status func() (registry.Stats, error)) *Metrics {
	m := &Metrics{prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "firn_registry_requests_total", Help: "Requests to the schema registry, by HTTP status.",
	}, []string{"status"})}
	m.requests.WithLabelValues("200")
	m.requests.WithLabelValues("500")
	gauge := func(name, help string, value func(registry.Stats, error) int) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help},
			func() float64 { return float64(value(status())) })
	}
	registerer.MustRegister(m.requests,
		gauge("firn_registry_subjects", "Subjects in the schema registry, including soft-deleted ones.",
			func(stats registry.Stats, _ error) int { return stats.Subjects }),
		gauge("firn_registry_versions", "Versions in the schema registry, including soft-deleted ones.",
			func(stats registry.Stats, _ error) int { return stats.Versions }),
		gauge("firn_registry_skipped_records", "Records of _schemas that are invalid or not supported.",
			func(stats registry.Stats, _ error) int { return stats.Skipped }),
		gauge("firn_registry_available", "0 if the node has been unable to read _schemas for 15 seconds, otherwise 1.",
			func(_ registry.Stats, err error) int {
				if err != nil {
					return 0
				}
				return 1
			}),
	)
	return m
}

func (m *Metrics) count(status int) {
	if m != nil {
		m.requests.WithLabelValues(strconv.Itoa(status)).Inc()
	}
}
