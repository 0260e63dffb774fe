package manifest

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	loads   prometheus.Counter
	corrupt prometheus.Counter
	cached  prometheus.Gauge
}

func newMetrics(registerer prometheus.Registerer) metrics {
	factory := promauto.With(registerer)
	return metrics{
		loads: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_tier_manifest_loads_total", Help: "Sealed manifest objects loaded from the object store."}),
		corrupt: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_tier_manifest_corrupt_total", Help: "Sealed manifest objects that were corrupt."}),
		cached: factory.NewGauge(prometheus.GaugeOpts{
			Name: "firn_tier_manifest_cache_bytes", Help: "Memory used by manifests and their sealed objects."}),
	}
}
