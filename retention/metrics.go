package retention

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// metrics counts what retention does:
//
//	firn_retention_log_start_moves_total
//	firn_retention_failures_total
//	firn_retention_deleted_bytes_total{reason}      bytes below the new log start offsets
//	firn_retention_deleted_segments_total{reason}
//	firn_retention_retained_bytes                   of all logs, as of the last run over them
//	firn_retention_evicted_bytes_total
type metrics struct {
	logStartMoves   prometheus.Counter
	failures        prometheus.Counter
	deletedBytes    *prometheus.CounterVec
	deletedSegments *prometheus.CounterVec
	retainedBytes   prometheus.Gauge
}

func newMetrics(registry prometheus.Registerer) *metrics {
	factory := promauto.With(registry)
	m := &metrics{
		logStartMoves: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_retention_log_start_moves_total",
			Help: "Times that retention advanced a log start offset.",
		}),
		failures: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_retention_failures_total",
			Help: "Retention runs over one log that failed and will be retried.",
		}),
		deletedBytes: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "firn_retention_deleted_bytes_total",
			Help: "Bytes of the segments deleted by retention, by reason.",
		}, []string{"reason"}),
		deletedSegments: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "firn_retention_deleted_segments_total",
			Help: "Segments deleted by retention, by reason.",
		}, []string{"reason"}),
		retainedBytes: factory.NewGauge(prometheus.GaugeOpts{
			Name: "firn_retention_retained_bytes",
			Help: "Size of all logs after the last retention run. Data in both tiers counts once.",
		}),
	}
	for reason := range reasons {
		m.deletedBytes.WithLabelValues(Reason(reason).String())
		m.deletedSegments.WithLabelValues(Reason(reason).String())
	}
	return m
}

func newEvictedBytes(registry prometheus.Registerer) prometheus.Counter {
	factory := promauto.With(registry)
	return factory.NewCounter(prometheus.CounterOpts{
		Name: "firn_retention_evicted_bytes_total",
		Help: "Bytes of uploaded local segments that were deleted early because a disk was short of space.",
	})
}

// deleted counts deleted segments in the metrics, and returns their total size.
func (m *metrics) deleted(lost []Loss) (bytes int64) {
	for _, loss := range lost {
		bytes += loss.Bytes
		m.deletedBytes.WithLabelValues(loss.Reason.String()).Add(float64(loss.Bytes))
		m.deletedSegments.WithLabelValues(loss.Reason.String()).Add(float64(loss.Segments))
	}
	return bytes
}
