package fetcher

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// counts are the metrics shared by all workers.
type counts struct {
	requests, bytes, resting, unreached atomic.Int64

	running workerSet
}

// register exports the counts as metrics, under Kafka's names where Kafka has an equivalent.
func (c *counts) register(registry prometheus.Registerer) {
	counter := func(name, help string, of *atomic.Int64) {
		registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help},
			func() float64 { return float64(of.Load()) }))
	}
	counter("kafka_server_fetcherstats_requests_total", "Fetch requests to leaders that received a response.", &c.requests)
	counter("kafka_server_brokertopicmetrics_replicationbytesin_total", "Bytes of batches fetched from leaders.", &c.bytes)
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kafka_server_replicafetchermanager_failedpartitionscount",
		Help: "Partitions whose fetch failed and that are waiting for a retry.",
	}, func() float64 { return float64(c.resting.Load()) }))
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "firn_replica_fetchers_failing",
		Help: "Fetchers with partitions to replicate whose last request to the leader failed.",
	}, func() float64 { return float64(c.unreached.Load()) }))
}
