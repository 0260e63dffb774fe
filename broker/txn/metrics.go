package txn

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// metrics holds the transaction counters:
//
//	firn_transactions_ended_total{outcome}   committed, aborted
//	firn_transactions_timed_out_total
type metrics struct {
	committed, aborted prometheus.Counter
	timedOut           prometheus.Counter
}

func newMetrics(registerer prometheus.Registerer) *metrics {
	factory := promauto.With(registerer)
	ended := factory.NewCounterVec(prometheus.CounterOpts{
		Name: "firn_transactions_ended_total",
		Help: "Transactions completed by this coordinator, by outcome.",
	}, []string{"outcome"})
	return &metrics{
		committed: ended.WithLabelValues("committed"),
		aborted:   ended.WithLabelValues("aborted"),
		timedOut: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_transactions_timed_out_total",
			Help: "Transactions aborted because they timed out.",
		}),
	}
}

// ended counts a completed transaction: as committed if state is PrepareCommit, and otherwise as aborted.
func (m *metrics) ended(state State) {
	if state == PrepareCommit {
		m.committed.Inc()
		return
	}
	m.aborted.Inc()
}
