package rebalance

import "github.com/prometheus/client_golang/prometheus"

type metrics struct {
	state *prometheus.GaugeVec
	left  prometheus.Gauge
	moves prometheus.Counter
}

func newMetrics(registerer prometheus.Registerer) metrics {
	m := metrics{
		state: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "firn_rebalance_state", Help: "1 on the controller for the current state of firn.rebalance: what it is " +
				"doing, or why it is waiting.",
		}, []string{"state"}),
		left: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "firn_rebalance_moves_left", Help: "Reassignments by firn.rebalance that are planned or in progress."}),
		moves: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "firn_rebalance_moves_total", Help: "Reassignments started by firn.rebalance."}),
	}
	if registerer != nil {
		registerer.MustRegister(m.state, m.left, m.moves)
	}
	return m
}
