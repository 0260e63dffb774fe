package channel

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/security/keystore"
)

// metrics holds the counters of one TLS listener.
type metrics struct{ failed, cut, reloads, badReloads prometheus.Counter }

func newMetrics(registry prometheus.Registerer, listener string, store *keystore.Store) metrics {
	labels := prometheus.Labels{"listener": listener}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help, ConstLabels: labels})
		registry.MustRegister(c)
		return c
	}
	if store.Certificate() != nil {
		registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "firn_tls_certificate_remaining_seconds", Help: "Time until the certificate expires.", ConstLabels: labels,
		}, func() float64 { return time.Until(store.Certificate().NotAfter).Seconds() }))
	}
	return metrics{
		failed: counter("firn_tls_handshake_failures_total", "Failed TLS handshakes with clients."),
		cut: counter("firn_tls_connections_cut_total", "Connections closed because their CA was removed from the "+
			"trust store."),
		reloads:    counter("firn_tls_reloads_total", "Reloads of a changed key store or trust store."),
		badReloads: counter("firn_tls_reload_failures_total", "Checks that found an unusable key store or trust store."),
	}
}
