package login

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// metrics are the authentication metrics of one listener. A node without SASL registers none.
type metrics struct {
	first, again            outcomes
	expired, revoked        prometheus.Counter
	repeatedNonces          prometheus.Counter
	keyFetches, keyFailures prometheus.Counter
	keysDropped             prometheus.Counter
	reasons                 *prometheus.CounterVec
}

type outcomes struct{ successful, failed prometheus.Counter }

func newMetrics(registry prometheus.Registerer, listener string) *metrics {
	const kafka = "kafka_server_socket_server_metrics_"
	labels := prometheus.Labels{"listener": listener}
	counter := func(name, help string) prometheus.Counter {
		return promauto.With(registry).NewCounter(prometheus.CounterOpts{Name: name, Help: help, ConstLabels: labels})
	}
	m := &metrics{
		first: outcomes{
			counter(kafka+"successful_authentication_total", "Connections that authenticated successfully."),
			counter(kafka+"failed_authentication_total", "Connections that failed to authenticate."),
		},
		again: outcomes{
			counter(kafka+"successful_reauthentication_total", "Successful re-authentications."),
			counter(kafka+"failed_reauthentication_total", "Failed re-authentications."),
		},
		expired: counter(kafka+"expired_connections_killed_count", "Connections closed because their session "+
			"expired."),
		revoked: counter("firn_login_revoked_total", "Connections closed because their user was deleted."),
		repeatedNonces: counter("firn_login_repeated_nonces_total", "SCRAM authentications in the non-standard form of "+
			"librdkafka before 2.6.1."),
		keyFetches:  counter("firn_login_key_set_fetches_total", "Attempts to fetch the token issuer's keys."),
		keyFailures: counter("firn_login_key_set_failures_total", "Failed attempts to fetch the token issuer's keys."),
		keysDropped: counter("firn_login_key_set_dropped_keys_total", "Unusable keys, counted at each fetch."),
		reasons: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "firn_login_failures_total", Help: "Failed authentications, including those over HTTP.", ConstLabels: labels,
		}, []string{"reason"}),
	}
	for _, why := range []reason{noLogin, wrongMechanism, malformed, unknownUser, wrongPassword, badToken, otherUser} {
		m.reasons.WithLabelValues(string(why))
	}
	registry.MustRegister(m.reasons)
	return m
}
