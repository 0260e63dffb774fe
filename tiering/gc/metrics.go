package gc

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	deleted  prometheus.Counter
	pending  prometheus.Gauge
	pins     prometheus.Gauge
	requests prometheus.Counter
	errors   prometheus.Counter
}

func newMetrics(registerer prometheus.Registerer) metrics {
	factory := promauto.With(registerer)
	return metrics{
		deleted: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_tier_gc_deleted_objects_total", Help: "Objects deleted because no log refers to them."}),
		pending: factory.NewGauge(prometheus.GaugeOpts{
			Name: "firn_tier_gc_pending", Help: "Objects, and failed uploads that may have left one, waiting to be deleted."}),
		pins: factory.NewGauge(prometheus.GaugeOpts{
			Name: "firn_tier_gc_pins", Help: "Bulk reads that are pinning objects, reported by the controller."}),
		requests: factory.NewCounter(prometheus.CounterOpts{
			Name: "kafka_server_brokertopicmetrics_remotedeleterequests_total",
			Help: "Delete requests. One request may delete many objects."}),
		errors: factory.NewCounter(prometheus.CounterOpts{
			Name: "kafka_server_brokertopicmetrics_remotedeleteerrors_total",
			Help: "Garbage collection rounds that failed and will be retried."}),
	}
}
