package cache

import "github.com/prometheus/client_golang/prometheus"

type metrics struct {
	hits, misses, fills, evictions, corrupt, failures prometheus.Counter
	bytes, off                                        prometheus.Gauge
}

func newMetrics(registerer prometheus.Registerer) metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "firn_tier_cache_" + name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: "firn_tier_cache_" + name, Help: help})
	}
	m := metrics{
		hits:      counter("hits_total", "Chunks that were found in the disk cache."),
		misses:    counter("misses_total", "Chunks that were not found in the disk cache."),
		fills:     counter("fills_total", "Chunks written to the disk cache."),
		evictions: counter("evictions_total", "Chunks evicted from the disk cache."),
		corrupt:   counter("corrupt_total", "Corrupt chunks dropped from the disk cache."),
		failures:  counter("failures_total", "Disk failures that disabled the cache for a minute."),
		bytes:     gauge("bytes", "Size of the disk cache in bytes."),
		off:       gauge("off", "1 while the cache accepts no writes because its disk has failed or is full."),
	}
	if registerer != nil {
		registerer.MustRegister(m.hits, m.misses, m.fills, m.evictions, m.corrupt, m.failures, m.bytes, m.off)
	}
	return m
}
