package server

import (
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// lowestCode is the lowest Kafka error code, UNKNOWN_SERVER_ERROR.
	lowestCode = -1
	// codeSlots is the number of error codes counted separately; Kafka 4.4 has fewer than 140. Higher codes share the
	// last slot.
	codeSlots = 192
)

// apiMetrics are the metrics of one API. Every request updates them, so they are plain atomics, which
// requestCollector converts at each scrape.
type apiMetrics struct {
	versions []atomic.Int64 // requests by version; the last entry counts unsupported versions
	codes    [codeSlots]atomic.Int64

	requestBytes, total, requestQueue, local, remote, throttle, responseQueue, send distribution
}

func newAPIMetrics(api wire.API) *apiMetrics {
	return &apiMetrics{versions: make([]atomic.Int64, int(api.Max)+2)}
}

// received counts a request.
func (m *apiMetrics) received(req *wire.Request, size int) {
	version := len(m.versions) - 1
	if !req.UnsupportedVersion {
		version = int(req.Version)
	}
	m.versions[version].Add(1)
	m.requestBytes.record(int64(size))
}

// recordResponse records a response's error codes and the duration of each stage. It was sent between began and ended.
func (m *apiMetrics) recordResponse(reply *pendingReply, began, ended time.Duration) {
	var throttle time.Duration
	if reply.Response != nil {
		for _, one := range reply.Response.ErrorCounts() {
			m.codes[slotOf(one.Code)].Add(int64(one.Count))
		}
		throttle = reply.Response.Throttle()
	}
	t := &reply.times
	m.requestQueue.record((t.waited + t.started - t.received).Microseconds())
	m.local.record((t.handled - t.started).Microseconds())
	m.remote.record((t.ready - t.handled).Microseconds())
	m.throttle.record(throttle.Microseconds())
	m.responseQueue.record((began - t.ready).Microseconds())
	m.send.record((ended - began).Microseconds())
	m.total.record((t.waited + ended - t.received).Microseconds())
}

func slotOf(code kafka.Errno) int { return min(max(int(code)-lowestCode, 0), codeSlots-1) }

// stages lists the distributions that are exported for each API, under Kafka's metric names.
var stages = [...]struct {
	name, help string
	scale      float64 // the factor that converts recorded values to the exported unit
	of         func(*apiMetrics) *distribution
}{
	{"totaltimems", "Time from the last byte of a request to the last byte of its response.", 1e-3,
		func(m *apiMetrics) *distribution { return &m.total }},
	{"requestqueuetimems", "Time waiting for memory and for a handler.", 1e-3,
		func(m *apiMetrics) *distribution { return &m.requestQueue }},
	{"localtimems", "Time in the handler.", 1e-3, func(m *apiMetrics) *distribution { return &m.local }},
	{"remotetimems", "Time waiting for records, replicas, the disk, the object store or the metadata quorum.", 1e-3,
		func(m *apiMetrics) *distribution { return &m.remote }},
	{"throttletimems", "Throttle time returned to the client.", 1e-3,
		func(m *apiMetrics) *distribution { return &m.throttle }},
	{"responsequeuetimems", "Time that a response waited behind earlier responses on its connection.", 1e-3,
		func(m *apiMetrics) *distribution { return &m.responseQueue }},
	{"responsesendtimems", "Time until the operating system accepted the response.", 1e-3,
		func(m *apiMetrics) *distribution { return &m.send }},
	{"requestbytes", "Request sizes.", 1, func(m *apiMetrics) *distribution { return &m.requestBytes }},
}

// totalStage is the index of the stage that is also exported as a histogram.
const totalStage = 0

// quantiles lists the quantiles to export. They match those that the JMX exporter publishes for Kafka.
var quantiles = [...]float64{0.5, 0.75, 0.95, 0.98, 0.99, 0.999}

// quantileWindow is the interval at which a window rotates. Exported quantiles cover the last one to two intervals.
// Windows rotate only during a scrape, so infrequent scrapes lengthen that period.
const quantileWindow = time.Minute

// requestCollector exports the metrics of all APIs that have received requests.
type requestCollector struct {
	requests, errors, seconds *prometheus.Desc
	stages                    [len(stages)]*prometheus.Desc
	apis                      []*exportedAPI

	mu sync.Mutex // guards the windows of apis
}

type exportedAPI struct {
	name    string
	parts   []*apiMetrics
	windows [len(stages)]window
}

// window keeps earlier samples of a distribution, so that quantiles cover only recent values.
type window struct {
	older, newer *sample
	newerAt      time.Time
}

// advance rotates the window if it is due, and returns the baseline sample for quantiles.
func (w *window) advance(now time.Time, current *sample) *sample {
	if now.Sub(w.newerAt) >= quantileWindow {
		w.older, w.newer, w.newerAt = w.newer, current, now
	}
	return w.older
}

func newRequestCollector() *requestCollector {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, append([]string{"request"}, labels...), nil)
	}
	c := &requestCollector{
		requests: desc("kafka_network_requestmetrics_requests_total", "Requests.", "version"),
		errors:   desc("kafka_network_requestmetrics_errors_total", "Error codes in responses. NONE is success.", "error"),
		seconds:  desc("firn_server_request_seconds", stages[totalStage].help),
	}
	for i := range stages {
		c.stages[i] = desc("kafka_network_requestmetrics_"+stages[i].name, stages[i].help)
	}
	return c
}

// add registers the sum of parts for export, with name as the "request" label.
func (c *requestCollector) add(name string, parts ...*apiMetrics) {
	c.apis = append(c.apis, &exportedAPI{name: name, parts: parts})
}

// sum returns the total of one counter over a.parts.
func (a *exportedAPI) sum(counter func(*apiMetrics) *atomic.Int64) (sum int64) {
	for _, part := range a.parts {
		sum += counter(part).Load()
	}
	return sum
}

// Describe implements prometheus.Collector.
func (c *requestCollector) Describe(descriptions chan<- *prometheus.Desc) {
	for _, description := range append(c.stages[:], c.requests, c.errors, c.seconds) {
		descriptions <- description
	}
}

// Collect implements prometheus.Collector.
func (c *requestCollector) Collect(metrics chan<- prometheus.Metric) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for _, api := range c.apis {
		if c.collectCounts(api, metrics) == 0 {
			continue // unused APIs would add about a thousand empty series
		}
		for i := range stages {
			c.collectStage(api, i, now, metrics)
		}
	}
}

// collectCounts exports the counters of an API and returns how many requests there were.
func (c *requestCollector) collectCounts(api *exportedAPI, metrics chan<- prometheus.Metric) (requests int64) {
	counter := func(description *prometheus.Desc, value int64, label string) {
		metrics <- prometheus.MustNewConstMetric(description, prometheus.CounterValue, float64(value), api.name, label)
	}
	versions := api.parts[0].versions
	for version := range versions {
		count := api.sum(func(m *apiMetrics) *atomic.Int64 { return &m.versions[version] })
		if count == 0 {
			continue
		}
		requests += count
		label := "unsupported"
		if version < len(versions)-1 {
			label = strconv.Itoa(version)
		}
		counter(c.requests, count, label)
	}
	for slot := range codeSlots {
		if count := api.sum(func(m *apiMetrics) *atomic.Int64 { return &m.codes[slot] }); count > 0 {
			counter(c.errors, count, kafka.Errno(slot+lowestCode).Name())
		}
	}
	return requests
}

func (c *requestCollector) collectStage(
	api *exportedAPI, stage int, now time.Time, metrics chan<- prometheus.Metric,
) {
	current := stages[stage].of(api.parts[0]).sample()
	for _, part := range api.parts[1:] {
		current.add(stages[stage].of(part).sample())
	}
	since := api.windows[stage].advance(now, current)
	scale := stages[stage].scale
	values := make(map[float64]float64, len(quantiles))
	for _, q := range quantiles {
		values[q] = math.NaN()
		if value, known := current.quantile(q, since); known {
			values[q] = value * scale
		}
	}
	metrics <- prometheus.MustNewConstSummary(
		c.stages[stage], current.count, float64(current.sum)*scale, values, api.name)
	if stage == totalStage {
		metrics <- prometheus.MustNewConstHistogram(
			c.seconds, current.count, float64(current.sum)/1e6, current.histogram(), api.name)
	}
}
