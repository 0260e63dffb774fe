package objectstore

import (
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Metrics are the metrics of object stores. These have the labels bucket and operation:
//
//	firn_objectstore_requests_total, _bytes_total, _retries_total
//	firn_objectstore_errors_total      also by status
//	firn_objectstore_duration_seconds  a histogram
//
// HTTP stores also have these, with the label bucket:
//
//	firn_objectstore_http_requests_total         by request, as price lists name them
//	firn_objectstore_repeated_reads_total
//	firn_objectstore_minimum_time_byte_seconds_total
//	firn_objectstore_credentials_expire_seconds  in Unix time; 0: never
//	firn_objectstore_credentials_failures_total
type Metrics struct {
	requests *prometheus.CounterVec
	bytes    *prometheus.CounterVec
	errors   *prometheus.CounterVec
	retries  *prometheus.CounterVec
	duration *prometheus.HistogramVec

	http                *prometheus.CounterVec
	repeats             *prometheus.CounterVec
	minimumTime         *prometheus.CounterVec
	credentialsExpire   *prometheus.GaugeVec
	credentialsFailures *prometheus.CounterVec
}

// NewMetrics registers the metrics, or finds those that another bucket of this process has registered.
func NewMetrics(registerer prometheus.Registerer) (*Metrics, error) {
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "firn_objectstore_" + name, Help: help},
			append([]string{"bucket"}, labels...))
	}
	m := &Metrics{
		requests: counter("requests_total", "Object store operations, counting each attempt.", "operation"),
		bytes:    counter("bytes_total", "Bytes written or read.", "operation"),
		errors:   counter("errors_total", "Failed attempts, by the store's response.", "operation", "status"),
		retries:  counter("retries_total", "Retries.", "operation"),
		http:     counter("http_requests_total", "Requests sent, as a store bills them.", "request"),
		repeats:  counter("repeated_reads_total", "Reads and listings that were repeated because they were unusually slow."),
		minimumTime: counter("minimum_time_byte_seconds_total",
			"Size of new objects times the time for which a storage class is expected to bill them after their deletion."),
		credentialsFailures: counter("credentials_failures_total",
			"Failed attempts to get credentials. The current credentials are used until they expire."),
		credentialsExpire: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "firn_objectstore_credentials_expire_seconds",
			Help: "Unix time at which the credentials expire, or 0 for never. They are renewed earlier."}, []string{"bucket"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "firn_objectstore_duration_seconds",
			Help:    "Duration of an attempt.",
			Buckets: prometheus.ExponentialBuckets(0.001, 4, 9), // 1 ms to 65 s
		}, []string{"bucket", "operation"}),
	}
	for _, vec := range []**prometheus.CounterVec{&m.requests, &m.bytes, &m.errors, &m.retries, &m.http,
		&m.repeats, &m.minimumTime, &m.credentialsFailures} {
		if err := register(registerer, vec); err != nil {
			return nil, err
		}
	}
	return m, errors.Join(register(registerer, &m.duration), register(registerer, &m.credentialsExpire))
}

// Renewed records an attempt to renew credentials: it counts a failure, or publishes the new expiry time.
func (m *Metrics) Renewed(bucket string, expires time.Time, err error) {
	switch {
	case err != nil:
		m.credentialsFailures.WithLabelValues(bucket).Inc()
	case expires.IsZero():
		m.credentialsExpire.WithLabelValues(bucket).Set(0)
	default:
		m.credentialsExpire.WithLabelValues(bucket).Set(float64(expires.Unix()))
	}
}

func register[C prometheus.Collector](registerer prometheus.Registerer, collector *C) error {
	err := registerer.Register(*collector)
	var already prometheus.AlreadyRegisteredError
	if errors.As(err, &already) {
		existing, ok := already.ExistingCollector.(C)
		if !ok {
			return fmt.Errorf("register the object store metrics: %w", err)
		}
		*collector = existing
		return nil
	}
	if err != nil {
		return fmt.Errorf("register the object store metrics: %w", err)
	}
	return nil
}

// Sent counts an HTTP request.
func (m *Metrics) Sent(bucket, request string) { m.http.WithLabelValues(bucket, request).Inc() }
