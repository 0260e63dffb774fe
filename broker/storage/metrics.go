package storage

import (
	"math"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics holds the metrics that all local logs share. Their help texts are in newMetrics. registerSpace adds two
// gauges:
//
//	firn_storage_reserve_bytes          the bytes that must stay free in each directory
//	firn_storage_free_bytes{directory}  the free bytes; alert before they fall to the reserve
type metrics struct {
	flushSeconds       prometheus.Histogram
	rolls              prometheus.Counter
	recoveryCutBytes   prometheus.Counter
	indexRebuilds      prometheus.Counter
	offlineLogs        prometheus.Gauge
	offlineDirectories prometheus.Gauge
	reserveRejections  prometheus.Counter
	scrubbedBytes      prometheus.Counter
	corruptSegments    prometheus.Counter
	repairs            *prometheus.CounterVec
}

func newMetrics(registry prometheus.Registerer) (*metrics, error) {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	m := &metrics{
		flushSeconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "firn_storage_flush_seconds",
			Help:    "Duration of the flush of one log, or of a journal.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 2, 16), // 0.1 ms to 3 s
		}),
		rolls:              counter("firn_storage_segment_rolls_total", "Log segments created."),
		recoveryCutBytes:   counter("firn_storage_recovery_cut_bytes_total", "Bytes truncated by recovery."),
		indexRebuilds:      counter("firn_storage_index_rebuilds_total", "Indexes rebuilt."),
		offlineLogs:        gauge("firn_storage_offline_logs", "Logs that are offline because they are corrupt."),
		offlineDirectories: gauge("firn_storage_offline_directories", "Failed log directories."),
		reserveRejections:  counter("firn_storage_reserve_refusals_total", "Appends rejected because the disk is full."),
		scrubbedBytes:      counter("firn_storage_scrubbed_bytes_total", "Bytes of sealed segments that the scrub checked."),
		corruptSegments:    counter("firn_storage_corrupt_segments_total", "Segments that were found corrupt or missing."),
		repairs: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "firn_storage_repairs_total",
			Help: "Repairs of logs: corrupt segments were dropped because the bucket has them, or the log was replaced.",
		}, []string{"kind"}),
	}
	m.repairs.WithLabelValues("dropped")
	m.repairs.WithLabelValues("replaced")
	if registry == nil {
		return m, nil
	}
	for _, collector := range []prometheus.Collector{
		m.flushSeconds, m.rolls, m.recoveryCutBytes, m.indexRebuilds, m.offlineLogs, m.offlineDirectories,
		m.reserveRejections, m.scrubbedBytes, m.corruptSegments, m.repairs,
	} {
		if err := registry.Register(collector); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// registerSpace registers gauges for the reserve and the free disk space, which is measured at each scrape.
func (m *Manager) registerSpace(registry prometheus.Registerer, metadataDir string) error {
	watched := []string{}
	for _, dir := range m.dirs {
		watched = append(watched, dir.path)
	}
	if metadataDir != "" && !slices.Contains(watched, metadataDir) {
		watched = append(watched, metadataDir)
	}
	gauges := []prometheus.Collector{prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "firn_storage_reserve_bytes", Help: "Bytes that appends must leave free in each directory.",
	}, func() float64 { return float64(m.env.reserve) })}
	for _, dir := range watched {
		gauges = append(gauges, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "firn_storage_free_bytes", Help: "Free bytes in a log directory or the metadata directory.",
			ConstLabels: prometheus.Labels{"directory": dir},
		}, func() float64 {
			space, err := m.env.fs.Space(dir)
			if err != nil {
				return math.NaN()
			}
			return float64(space.FreeBytes)
		}))
	}
	for _, gauge := range gauges {
		if err := registry.Register(gauge); err != nil {
			return err
		}
	}
	return nil
}
