package rebalance

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	state *prometheus.GaugeVec
	left  prometheus.Gauge
	moves prometheus.Counter
}

func newMetrics(registerer prometheus.Registerer) metrics {
	factory := promauto.With(registerer)
	return metrics{
		state: factory.NewGaugeVec(prometheus.GaugeOpts{
			Name: "firn_rebalance_state", Help: "1 on the controller for the current state of firn.rebalance: what it is " +
				"doing, or why it is waiting.",
		}, []string{"state"}),
		left: factory.NewGauge(prometheus.GaugeOpts{
			Name: "firn_rebalance_moves_left", Help: "Reassignments by firn.rebalance that are planned or in progress."}),
		moves: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_rebalance_moves_total", Help: "Reassignments started by firn.rebalance."}),
	}
}
