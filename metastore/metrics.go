package metastore

import (
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/firnlog/firn/metastore/command"
)

// metrics holds the store's Prometheus metrics.
type metrics struct {
	commands     *prometheus.CounterVec
	propose      prometheus.Histogram
	appliedIndex prometheus.Gauge
	leader       prometheus.Gauge

	earlyElections prometheus.Counter
}

func newMetrics(registry prometheus.Registerer) *metrics {
	factory := promauto.With(registry)
	return &metrics{
		commands: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "firn_metastore_commands_total",
			Help: "Metadata log commands applied by this node, by type.",
		}, []string{"type"}),
		propose: factory.NewHistogram(prometheus.HistogramOpts{
			Name:    "firn_metastore_propose_seconds",
			Help:    "Time from proposing a command until it was applied by every component of the node.",
			Buckets: prometheus.ExponentialBuckets(0.0005, 2, 14),
		}),
		appliedIndex: factory.NewGauge(prometheus.GaugeOpts{
			Name: "firn_metastore_applied_index",
			Help: "Index of the last metadata log command that this node has applied.",
		}),
		leader: factory.NewGauge(prometheus.GaugeOpts{
			Name: "firn_metastore_leader",
			Help: "1 while this node is the leader of the metadata quorum, otherwise 0.",
		}),
		earlyElections: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_metastore_early_elections_total",
			Help: "Elections that this voter started early, because the leader of the metadata quorum was dead or silent.",
		}),
	}
}

func (m *metrics) applied(entry *raft.Log) {
	m.commands.WithLabelValues(command.Type(entry.Data[0]).String()).Inc()
}

func (m *metrics) proposed(start time.Time) { m.propose.Observe(time.Since(start).Seconds()) }

// registerQuorum registers gauges for raft's state, named like Kafka's raft-metrics.
func (s *Store) registerQuorum(registry prometheus.Registerer) {
	factory := promauto.With(registry)
	gauge := func(name, help string, value func(running *raft.Raft) float64) {
		factory.NewGaugeFunc(prometheus.GaugeOpts{Name: "kafka_server_raft_metrics_" + name, Help: help}, func() float64 {
			if running := s.raft.Load(); running != nil {
				return value(running)
			}
			return -1 // the node belongs to no cluster yet
		})
	}
	count := func(votes bool) func(*raft.Raft) float64 {
		return func(running *raft.Raft) float64 {
			nodes := 0
			for _, server := range servers(running.GetConfiguration().Configuration()) {
				if server.Votes == votes {
					nodes++
				}
			}
			return float64(nodes)
		}
	}
	gauge("current_leader", "Node id of the metadata quorum's leader, or -1 if unknown.",
		func(*raft.Raft) float64 { return float64(s.leader()) })
	gauge("current_epoch", "Epoch of the metadata quorum, which increases with each election.",
		func(running *raft.Raft) float64 { return float64(running.CurrentTerm()) })
	gauge("high_watermark", "High watermark of the metadata log, as known to this node.",
		func(running *raft.Raft) float64 { return float64(running.CommitIndex() + 1) })
	gauge("log_end_offset", "End offset of this node's metadata log.",
		func(running *raft.Raft) float64 { return float64(running.LastIndex() + 1) })
	gauge("number_of_voters", "Voters in the metadata quorum.", count(true))
	gauge("number_of_observers", "Observers: nodes that replicate the metadata log without voting.", count(false))
}
