package checkpoint

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	written    prometheus.Counter
	errors     prometheus.Counter
	repairs    prometheus.Counter
	bytes      prometheus.Counter
	index      prometheus.Gauge
	lastTime   prometheus.Gauge
	superseded prometheus.Gauge
	notOwner   prometheus.Gauge
}

func newMetrics(registerer prometheus.Registerer) metrics {
	factory := promauto.With(registerer)
	return metrics{
		written: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_tier_checkpoints_total", Help: "Cluster checkpoints written to the bucket."}),
		errors: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_tier_checkpoint_errors_total", Help: "Checkpoints that failed and will be retried."}),
		repairs: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_tier_checkpoint_repairs_total", Help: "Missing or corrupt checkpoint objects that were replaced."}),
		bytes: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_tier_checkpoint_bytes_total", Help: "Bytes of checkpoints written to the bucket."}),
		index: factory.NewGauge(prometheus.GaugeOpts{
			Name: "firn_tier_checkpoint_index", Help: "Metadata log index that the latest checkpoint covers."}),
		lastTime: factory.NewGauge(prometheus.GaugeOpts{
			Name: "firn_tier_checkpoint_last_timestamp_seconds",
			Help: "Unix time at which the checkpoint in the bucket was last known to be up to date."}),
		superseded: factory.NewGauge(prometheus.GaugeOpts{
			Name: "firn_tier_superseded",
			Help: "1 while another cluster owns this cluster's prefix in the bucket, so that nothing is uploaded."}),
		notOwner: factory.NewGauge(prometheus.GaugeOpts{
			Name: "firn_tier_not_owner",
			Help: "1 while the bucket is the wrong one, is ahead of the node or belongs to another cluster."}),
	}
}
