package replica

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/kafka"
)

// followerCollector exports how far this broker's replicas lag behind their leaders, under the metric names of Kafka's
// replica fetchers. Per-partition series are omitted if there are more than maxPartitions partitions.
type followerCollector struct {
	manager       *Manager
	maxPartitions int

	maxLag, lag, copied *prometheus.Desc
}

func newFollowerCollector(m *Manager, maxPartitions int) *followerCollector {
	return &followerCollector{
		manager: m, maxPartitions: maxPartitions,
		maxLag: prometheus.NewDesc("kafka_server_replicafetchermanager_maxlag",
			"Committed records that the slowest follower has not replicated.", nil, nil),
		lag: prometheus.NewDesc("kafka_server_fetcherlagmetrics_consumerlag",
			"Committed records that a follower has not replicated.", []string{"topic", "partition"}, nil),
		copied: prometheus.NewDesc("kafka_server_brokertopicmetrics_replicationbytesout_total",
			"Bytes of batches sent to followers.", nil, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *followerCollector) Describe(descriptions chan<- *prometheus.Desc) {
	descriptions <- c.maxLag
	descriptions <- c.lag
	descriptions <- c.copied
}

// Collect implements prometheus.Collector.
func (c *followerCollector) Collect(metrics chan<- prometheus.Metric) {
	partitions := c.manager.Partitions()
	largest := int64(0)
	for _, p := range partitions {
		lag, follows := p.lag()
		if !follows {
			continue
		}
		largest = max(largest, lag)
		if len(partitions) <= c.maxPartitions {
			gauge(metrics, c.lag, lag, p.topicPartition.Topic, strconv.Itoa(int(p.topicPartition.Partition)))
		}
	}
	gauge(metrics, c.maxLag, largest)
	metrics <- prometheus.MustNewConstMetric(c.copied, prometheus.CounterValue, float64(c.manager.copied.Load()))
}

// lag returns how far the log end offset is behind the high watermark in the leader's last response. follows is false
// if the replica has no log, is the leader, or has no leader.
func (p *Partition) lag() (lag int64, follows bool) {
	state := p.state.Load()
	if p.log == nil || state.leader == p.manager.options.BrokerID || state.leader == kafka.NoBroker {
		return 0, false
	}
	return max(0, p.leaderHighWatermark.Load()-p.log.EndOffset()), true
}

// CountCopied adds the size of a result for a follower to the replication bytes-out metric.
func (m *Manager) CountCopied(result *FetchResult) { m.copied.Add(int64(result.Size())) }
