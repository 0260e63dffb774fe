package replica

import (
	"errors"
	"strconv"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// The metrics of this package have the names under which the JMX exporter publishes Kafka's own, so that dashboards
// made for Kafka show a firn broker:
//
//	kafka_server_brokertopicmetrics_{messagesin,bytesin,bytesout,bytesrejected}_total{topic}
//	kafka_server_brokertopicmetrics_{totalproducerequests,failedproducerequests}_total{topic}
//	kafka_server_brokertopicmetrics_{totalfetchrequests,failedfetchrequests}_total{topic}
//	kafka_server_replicamanager_{partitioncount,leadercount,offlinereplicacount,underreplicatedpartitions,
//	    underminisrpartitioncount,atminisrpartitioncount,reassigningpartitions,isrshrinks_total,isrexpands_total,
//	    failedisrupdates_total}
//	kafka_cluster_partition_{replicascount,insyncreplicascount,underreplicated,underminisr,atminisr,
//	    laststableoffsetlag}
//	    {topic,partition}
//	kafka_log_log_{size,logstartoffset,logendoffset,numlogsegments}{topic,partition}
//
// Each per-topic counter also has a total for all topics, under the topic "", which to Prometheus is no label, as
// Kafka's own is. Series per partition are left out while there are more partitions than firn.metrics.partitions.max,
// and series per topic while there are more topics, because a scrape could reach hundreds of megabytes.

// topicCounts holds one topic's counters. They are atomics, because every request updates them.
type topicCounts struct {
	all *topicCounts // the totals of all topics; nil in the totals themselves

	messagesIn, bytesIn, bytesOut  atomic.Int64
	bytesRejected                  atomic.Int64
	produceRequests, produceFailed atomic.Int64
	fetchRequests, fetchFailed     atomic.Int64
}

// topicSeries pairs the description of a per-topic metric with the accessor for its counter.
type topicSeries struct {
	description *prometheus.Desc
	value       func(*topicCounts) *atomic.Int64
}

// collector exports the manager's counters and the state of its partitions at each scrape. It keeps no copy, so
// deleted partitions disappear with the next scrape.
type collector struct {
	manager *Manager
	// maxPartitions is the number of partitions above which per-partition series are omitted. It limits topics and
	// per-topic series in the same way.
	maxPartitions int

	topics []topicSeries

	partitions, leaders, offline, underReplicated, underMinISR, atMinISR, moving *prometheus.Desc

	isrShrinks, isrExpands, isrFailures *prometheus.Desc

	replicas, inSync, isUnderReplicated, isUnderMinISR, isAtMinISR, lastStableLag *prometheus.Desc

	logSize, logStart, logEnd, logSegments *prometheus.Desc
}

func newCollector(m *Manager, maxPartitions int) *collector {
	topic := func(name, help string, value func(*topicCounts) *atomic.Int64) topicSeries {
		return topicSeries{prometheus.NewDesc(
			"kafka_server_brokertopicmetrics_"+name+"_total", help, []string{"topic"}, nil), value}
	}
	broker := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc("kafka_server_replicamanager_"+name, help, nil, nil)
	}
	partition := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, []string{"topic", "partition"}, nil)
	}
	return &collector{
		manager: m, maxPartitions: maxPartitions,
		topics: []topicSeries{
			topic("messagesin", "Records appended.", func(c *topicCounts) *atomic.Int64 { return &c.messagesIn }),
			topic("bytesin", "Bytes of batches appended.", func(c *topicCounts) *atomic.Int64 { return &c.bytesIn }),
			topic("bytesout", "Bytes of batches sent in Fetch responses.",
				func(c *topicCounts) *atomic.Int64 { return &c.bytesOut }),
			topic("bytesrejected", "Bytes of batches rejected as too large.",
				func(c *topicCounts) *atomic.Int64 { return &c.bytesRejected }),
			topic("totalproducerequests", "Partitions in Produce requests.",
				func(c *topicCounts) *atomic.Int64 { return &c.produceRequests }),
			topic("failedproducerequests", "Partitions in Produce requests that were rejected.",
				func(c *topicCounts) *atomic.Int64 { return &c.produceFailed }),
			topic("totalfetchrequests", "Partitions in Fetch responses.",
				func(c *topicCounts) *atomic.Int64 { return &c.fetchRequests }),
			topic("failedfetchrequests", "Partitions in Fetch responses with an error.",
				func(c *topicCounts) *atomic.Int64 { return &c.fetchFailed }),
		},
		partitions:      broker("partitioncount", "Partitions with a replica on this broker."),
		leaders:         broker("leadercount", "Partitions that this broker leads."),
		offline:         broker("offlinereplicacount", "Offline replicas on this broker."),
		underReplicated: broker("underreplicatedpartitions", "Under-replicated partitions that this broker leads."),
		underMinISR: broker("underminisrpartitioncount", "Partitions that this broker leads whose ISR is smaller than "+
			"min.insync.replicas."),
		atMinISR: broker("atminisrpartitioncount", "Partitions that this broker leads whose ISR is exactly "+
			"min.insync.replicas."),
		moving: broker("reassigningpartitions", "Partitions that this broker leads that are being reassigned."),

		isrShrinks:  broker("isrshrinks_total", "ISR shrinks of partitions that this broker leads."),
		isrExpands:  broker("isrexpands_total", "ISR expansions of partitions that this broker leads."),
		isrFailures: broker("failedisrupdates_total", "ISR changes that the controller did not accept."),

		replicas: partition("kafka_cluster_partition_replicascount", "Replicas of a partition that this broker "+
			"leads."),
		inSync: partition("kafka_cluster_partition_insyncreplicascount", "In-sync replicas of a partition that "+
			"this broker leads."),
		isUnderReplicated: partition("kafka_cluster_partition_underreplicated", "1 if the partition is under-replicated."),
		isUnderMinISR: partition("kafka_cluster_partition_underminisr", "1 if the ISR is smaller than "+
			"min.insync.replicas."),
		isAtMinISR: partition("kafka_cluster_partition_atminisr", "1 if the ISR is exactly min.insync.replicas."),
		lastStableLag: partition("kafka_cluster_partition_laststableoffsetlag",
			"Offsets between the last stable offset and the high watermark."),

		logSize:     partition("kafka_log_log_size", "Size of the local log in bytes."),
		logStart:    partition("kafka_log_log_logstartoffset", "Log start offset."),
		logEnd:      partition("kafka_log_log_logendoffset", "Log end offset."),
		logSegments: partition("kafka_log_log_numlogsegments", "Local segments."),
	}
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(descriptions chan<- *prometheus.Desc) {
	for _, series := range c.topics {
		descriptions <- series.description
	}
	for _, description := range []*prometheus.Desc{
		c.partitions, c.leaders, c.offline, c.underReplicated, c.underMinISR, c.atMinISR, c.moving,
		c.isrShrinks, c.isrExpands, c.isrFailures,
		c.replicas, c.inSync, c.isUnderReplicated, c.isUnderMinISR, c.isAtMinISR, c.lastStableLag,
		c.logSize, c.logStart, c.logEnd, c.logSegments,
	} {
		descriptions <- description
	}
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(metrics chan<- prometheus.Metric) {
	partitions := c.manager.Partitions()
	topics := map[string]*topicCounts{}
	for _, p := range partitions {
		topics[p.topicPartition.Topic] = p.counts
	}
	if len(topics) > c.maxPartitions {
		clear(topics)
	}
	topics[""] = &c.manager.totals
	for topic, counts := range topics {
		for _, series := range c.topics {
			metrics <- prometheus.MustNewConstMetric(series.description, prometheus.CounterValue,
				float64(series.value(counts).Load()), topic)
		}
	}
	c.collectTotals(partitions, metrics)
	if len(partitions) > c.maxPartitions {
		return
	}
	for _, p := range partitions {
		c.collectPartition(p, metrics)
	}
}

func gauge(metrics chan<- prometheus.Metric, description *prometheus.Desc, value int64, labels ...string) {
	metrics <- prometheus.MustNewConstMetric(description, prometheus.GaugeValue, float64(value), labels...)
}

// collectTotals exports the broker-wide partition counts and ISR change counters.
func (c *collector) collectTotals(partitions []*Partition, metrics chan<- prometheus.Metric) {
	var leaders, offline, underReplicated, underMinISR, atMinISR, moving int64
	for _, p := range partitions {
		if log, err := p.Log(); err != nil || log.Err() != nil {
			offline++
		}
		health := p.health()
		if !health.leads {
			continue
		}
		leaders++
		underReplicated += health.underReplicated
		underMinISR += health.underMinISR
		atMinISR += health.atMinISR
		if health.moving {
			moving++
		}
	}
	gauge(metrics, c.partitions, int64(len(partitions)))
	gauge(metrics, c.leaders, leaders)
	gauge(metrics, c.offline, offline)
	gauge(metrics, c.underReplicated, underReplicated)
	gauge(metrics, c.underMinISR, underMinISR)
	gauge(metrics, c.atMinISR, atMinISR)
	gauge(metrics, c.moving, moving)
	changes := &c.manager.isrChanges
	for description, count := range map[*prometheus.Desc]*atomic.Int64{
		c.isrShrinks: &changes.shrinks, c.isrExpands: &changes.expands, c.isrFailures: &changes.failed,
	} {
		metrics <- prometheus.MustNewConstMetric(description, prometheus.CounterValue, float64(count.Load()))
	}
}

// isrChanges counts the ISR shrinks, expansions and failed change requests on this broker.
type isrChanges struct{ shrinks, expands, failed atomic.Int64 }

func (c *isrChanges) count(before, after int) {
	switch {
	case after < before:
		c.shrinks.Add(1)
	case after > before:
		c.expands.Add(1)
	}
}

// collectPartition exports a partition's log metrics and, on the leader, its replica metrics.
func (c *collector) collectPartition(p *Partition, metrics chan<- prometheus.Metric) {
	topic, partition := p.topicPartition.Topic, strconv.Itoa(int(p.topicPartition.Partition))
	log, err := p.Log()
	if health := p.health(); health.leads {
		gauge(metrics, c.replicas, health.replicas, topic, partition)
		gauge(metrics, c.inSync, health.inSync, topic, partition)
		gauge(metrics, c.isUnderReplicated, health.underReplicated, topic, partition)
		gauge(metrics, c.isUnderMinISR, health.underMinISR, topic, partition)
		gauge(metrics, c.isAtMinISR, health.atMinISR, topic, partition)
		if err == nil {
			stable := log.LastStableOffset() // read before the high watermark, so that the lag is never negative
			gauge(metrics, c.lastStableLag, log.HighWatermark()-stable, topic, partition)
		}
	}
	if err != nil {
		return
	}
	gauge(metrics, c.logSize, log.Size(), topic, partition)
	gauge(metrics, c.logStart, log.VisibleStartOffset(), topic, partition)
	gauge(metrics, c.logEnd, log.EndOffset(), topic, partition)
	gauge(metrics, c.logSegments, int64(len(log.Segments())), topic, partition)
}

// partitionHealth holds a partition's replication metrics. underReplicated, underMinISR and atMinISR are 1 for true and
// 0 for false.
type partitionHealth struct {
	leads, moving                          bool
	replicas, inSync                       int64
	underReplicated, underMinISR, atMinISR int64
}

func (p *Partition) health() partitionHealth {
	state := p.state.Load()
	h := partitionHealth{
		leads: state.leader == p.manager.options.BrokerID, moving: state.moving,
		replicas: int64(state.replicas), inSync: int64(state.isr),
	}
	switch {
	case state.isr < state.minimum:
		h.underMinISR = 1
	case state.isr == state.minimum:
		h.atMinISR = 1
	}
	if state.isr < state.replicas-state.adding { // replicas that a reassignment is adding do not count
		h.underReplicated = 1
	}
	return h
}

// countAppend updates the produce metrics of the topic and the broker for one attempted append.
func (p *Partition) countAppend(summary record.Summary, bytes int, err error) {
	for counts := p.counts; counts != nil; counts = counts.all {
		counts.produceRequests.Add(1)
		if err == nil {
			counts.messagesIn.Add(int64(summary.Count))
			counts.bytesIn.Add(int64(summary.Size))
			continue
		}
		counts.produceFailed.Add(1)
		if errors.Is(err, kafka.MessageTooLarge) {
			counts.bytesRejected.Add(int64(bytes))
		}
	}
}

// CountFetch adds one partition's result for a consumer or share group to the fetch metrics of the topic and the
// broker.
func (p *Partition) CountFetch(result *FetchResult) {
	for counts := p.counts; counts != nil; counts = counts.all {
		counts.fetchRequests.Add(1)
		if result.Err != nil {
			counts.fetchFailed.Add(1)
		}
		counts.bytesOut.Add(int64(result.Size()))
	}
}
