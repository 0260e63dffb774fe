package merge

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	merges  prometheus.Counter
	objects prometheus.Counter
	bytes   prometheus.Counter
	errors  prometheus.Counter
}

func newMetrics(registerer prometheus.Registerer) metrics {
	factory := promauto.With(registerer)
	return metrics{
		merges: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_tier_merges_total", Help: "Objects created by merging small adjacent objects."}),
		objects: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_tier_merged_objects_total", Help: "Small objects replaced by merges."}),
		bytes: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_tier_merged_bytes_total", Help: "Bytes of batches rewritten by merges."}),
		errors: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_tier_merge_errors_total", Help: "Merges that failed and will be retried."}),
	}
}
