package verify

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	objects  prometheus.Counter
	bytes    prometheus.Counter
	findings *prometheus.GaugeVec
}

func newMetrics(registerer prometheus.Registerer) metrics {
	factory := promauto.With(registerer)
	m := metrics{
		objects: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_tier_verify_objects_total", Help: "Objects in the bucket that were checked against the manifest."}),
		bytes: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_tier_verify_bytes_total", Help: "Bytes of objects read for verification."}),
		findings: factory.NewGaugeVec(prometheus.GaugeOpts{
			Name: "firn_tier_verify_findings", Help: "Findings of the last completed verification, by kind."},
			[]string{"kind"}),
	}
	for _, kind := range Kinds() {
		m.findings.WithLabelValues(string(kind)).Set(0)
	}
	return m
}

func (m *metrics) ended(progress Progress) {
	for _, kind := range Kinds() {
		m.findings.WithLabelValues(string(kind)).Set(float64(progress.Found[kind]))
	}
}
