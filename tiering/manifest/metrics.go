package manifest

import "github.com/prometheus/client_golang/prometheus"

type metrics struct {
	loads   prometheus.Counter
	corrupt prometheus.Counter
	cached  prometheus.Gauge
}

func newMetrics(registerer prometheus.Registerer) metrics {
	m := metrics{
		loads: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "firn_tier_manifest_loads_total", Help: "Sealed manifest objects loaded from the object store."}),
		corrupt: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "firn_tier_manifest_corrupt_total", Help: "Sealed manifest objects that were corrupt."}),
		cached: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "firn_tier_manifest_cache_bytes", Help: "Memory used by manifests and their sealed objects."}),
	}
	if registerer != nil {
		registerer.MustRegister(m.loads, m.corrupt, m.cached)
	}
	return m
}
