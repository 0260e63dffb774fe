package cache

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	hits, misses, fills, evictions, corrupt, failures prometheus.Counter
	bytes, off                                        prometheus.Gauge
}

func newMetrics(registerer prometheus.Registerer) metrics {
	factory := promauto.With(registerer)
	counter := func(name, help string) prometheus.Counter {
		return factory.NewCounter(prometheus.CounterOpts{Name: "firn_tier_cache_" + name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return factory.NewGauge(prometheus.GaugeOpts{Name: "firn_tier_cache_" + name, Help: help})
	}
	return metrics{
		hits:      counter("hits_total", "Chunks that were found in the disk cache."),
		misses:    counter("misses_total", "Chunks that were not found in the disk cache."),
		fills:     counter("fills_total", "Chunks written to the disk cache."),
		evictions: counter("evictions_total", "Chunks evicted from the disk cache."),
		corrupt:   counter("corrupt_total", "Corrupt chunks dropped from the disk cache."),
		failures:  counter("failures_total", "Disk failures that disabled the cache for a minute."),
		bytes:     gauge("bytes", "Size of the disk cache in bytes."),
		off:       gauge("off", "1 while the cache accepts no writes because its disk has failed or is full."),
	}
}
