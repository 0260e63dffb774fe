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
			Name: "firn_rebalance_state", Help: "1 on the controller, for what firn.rebalance does or why it waits.",
		}, []string{"state"}),
		left: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "firn_rebalance_moves_left", Help: "Moves of firn.rebalance that are planned or under way."}),
		moves: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "firn_rebalance_moves_total", Help: "Moves that firn.rebalance has begun."}),
	}
	if registerer != nil {
		registerer.MustRegister(m.state, m.left, m.moves)
	}
	return m
}
