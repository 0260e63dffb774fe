package txn

import "github.com/prometheus/client_golang/prometheus"

// metrics holds the transaction counters:
//
//	firn_transactions_ended_total{outcome}   committed, aborted
//	firn_transactions_timed_out_total
type metrics struct {
	committed, aborted prometheus.Counter
	timedOut           prometheus.Counter
}

func newMetrics(registerer prometheus.Registerer) *metrics {
	ended := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "firn_transactions_ended_total",
		Help: "Transactions completed by this coordinator, by outcome.",
	}, []string{"outcome"})
	m := &metrics{
		committed: ended.WithLabelValues("committed"),
		aborted:   ended.WithLabelValues("aborted"),
		timedOut: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "firn_transactions_timed_out_total",
			Help: "Transactions aborted because they timed out.",
		}),
	}
	if registerer != nil {
		registerer.MustRegister(ended, m.timedOut)
	}
	return m
}

// ended counts a completed transaction: as committed if state is PrepareCommit, and otherwise as aborted.
func (m *metrics) ended(state State) {
	if state == PrepareCommit {
		m.committed.Inc()
		return
	}
	m.aborted.Inc()
}
