package server

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/firnlog/firn/broker/wire"
)

// metrics holds the server's metrics. Those that Kafka also has use the names that its JMX exporter publishes:
//
//	kafka_network_requestmetrics_requests_total{request,version}   requests passed to handlers
//	kafka_network_requestmetrics_errors_total{request,error}       error codes in responses, NONE included
//	kafka_network_requestmetrics_{totaltimems,requestqueuetimems,localtimems,remotetimems,throttletimems,
//	    responsequeuetimems,responsesendtimems,requestbytes}{request,quantile}
//	kafka_network_socketserver_{memorypoolused,memorypoolavailable}
//	kafka_server_socket_server_metrics_{connection_count,connection_creation_total,connection_close_total,
//	    incoming_byte_total,outgoing_byte_total}{listener}
//	firn_server_request_seconds{request}           from a request to the last byte of its response
//	firn_server_connections_refused_total          connections over their address's limit or rate quota
//	firn_server_accept_errors_total                failures to accept, such as a lack of file descriptors
//	firn_server_request_errors_total{reason}       connections closed because of an error: malformed,
//	                                               unsupported_version, frame_size, timeout, panic
//	firn_server_sendfile_bytes_total{listener}     bytes sent with sendfile
//	firn_server_answer_bytes                       memory of responses that are not yet sent
//	firn_server_buffer_bytes{state}                pooled memory: in_use, idle
type metrics struct {
	rejected     prometheus.Counter
	acceptErrors prometheus.Counter

	malformed          prometheus.Counter
	unsupportedVersion prometheus.Counter
	frameSize          prometheus.Counter
	timeout            prometheus.Counter
	panics             prometheus.Counter

	byAPI     map[int16]*apiMetrics
	followers *apiMetrics // follower fetches, which byAPI excludes
	listeners listenerVectors
}

// listenerMetrics are the metrics of one listener, looked up once for each connection.
type listenerMetrics struct {
	open prometheus.Gauge

	opened, closed, received, sent, bytesSendfile prometheus.Counter
}

type listenerVectors struct {
	open *prometheus.GaugeVec

	opened, closed, received, sent, bytesSendfile *prometheus.CounterVec
}

const (
	socketServer = "kafka_server_socket_server_metrics_"
	// memoryPool is the prefix of Kafka's metrics for the pool of queued.max.request.bytes.
	memoryPool = "kafka_network_socketserver_memorypool"
)

func newMetrics(registry prometheus.Registerer, s *Server) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return promauto.With(registry).NewCounter(prometheus.CounterOpts{Name: "firn_server_" + name, Help: help})
	}
	perListener := func(name, help string) *prometheus.CounterVec {
		return promauto.With(registry).NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"listener"})
	}
	m := &metrics{
		rejected: counter("connections_refused_total", "Connections closed because their address exceeded its "+
			"connection limit."),
		acceptErrors: counter("accept_errors_total", "Connections that could not be accepted."),
		listeners: listenerVectors{
			open: prometheus.NewGaugeVec(prometheus.GaugeOpts{
				Name: socketServer + "connection_count", Help: "Open connections.",
			}, []string{"listener"}),
			opened:        perListener(socketServer+"connection_creation_total", "Connections accepted."),
			closed:        perListener(socketServer+"connection_close_total", "Connections closed."),
			received:      perListener(socketServer+"incoming_byte_total", "Bytes of requests received."),
			sent:          perListener(socketServer+"outgoing_byte_total", "Bytes of responses sent."),
			bytesSendfile: perListener("firn_server_sendfile_bytes_total", "Bytes sent from files with zero-copy."),
		},
		byAPI: make(map[int16]*apiMetrics),
	}
	registry.MustRegister(m.listeners.open)
	m.registerErrors(registry)
	requests := newRequestCollector()
	for _, api := range wire.APIs() {
		m.byAPI[api.Key] = newAPIMetrics(api)
		if api.Key != wire.KeyFetch {
			requests.add(api.Name, m.byAPI[api.Key])
			continue
		}
		m.followers = newAPIMetrics(api)
		requests.add(api.Name, m.byAPI[api.Key], m.followers)
		requests.add("FetchConsumer", m.byAPI[api.Key])
		requests.add("FetchFollower", m.followers)
	}
	registry.MustRegister(requests)
	registerMemory(registry, s)
	return m
}

func (m *metrics) registerErrors(registry prometheus.Registerer) {
	failures := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "firn_server_request_errors_total", Help: "Connections closed because of an invalid or failed request.",
	}, []string{"reason"})
	registry.MustRegister(failures)
	m.malformed = failures.WithLabelValues("malformed")
	m.unsupportedVersion = failures.WithLabelValues("unsupported_version")
	m.frameSize = failures.WithLabelValues("frame_size")
	m.timeout = failures.WithLabelValues("timeout")
	m.panics = failures.WithLabelValues("panic")
}

// listener looks up the metrics of a listener.
func (m *metrics) listener(name string) *listenerMetrics {
	v := &m.listeners
	return &listenerMetrics{
		open:   v.open.WithLabelValues(name),
		opened: v.opened.WithLabelValues(name), closed: v.closed.WithLabelValues(name),
		received: v.received.WithLabelValues(name), sent: v.sent.WithLabelValues(name),
		bytesSendfile: v.bytesSendfile.WithLabelValues(name),
	}
}

func registerMemory(registry prometheus.Registerer, s *Server) {
	gauge := func(name, help string, labels prometheus.Labels, read func() int64) {
		registry.MustRegister(prometheus.NewGaugeFunc(
			prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: labels}, func() float64 { return float64(read()) }))
	}
	gauge("firn_server_buffer_bytes", "Memory of the request buffer pool, by state.",
		prometheus.Labels{"state": "in_use"}, s.pool.InUseBytes)
	gauge("firn_server_buffer_bytes", "Memory of the request buffer pool, by state.",
		prometheus.Labels{"state": "idle"}, s.pool.IdleBytes)
	gauge("firn_server_answer_bytes", "Bytes of responses waiting to be sent.", nil,
		func() int64 { return s.responseMemory.Used() + s.heavyResponseBytes.Load() })
	gauge(memoryPool+"used", "Bytes of requests being read or handled.", nil, s.requests.Used)
	gauge(memoryPool+"available", "Request memory that is still free, in bytes.", nil,
		func() int64 { return max(s.requests.Limit()-s.requests.Used(), 0) })
}
