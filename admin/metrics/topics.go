package metrics

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// TopicCollector exports topic metrics under kafka_exporter's names, which many dashboards use. Each series comes from
// one node, so that the metrics can be summed over nodes:
//
//	kafka_brokers, kafka_topic_partitions{topic}                     (from the controller)
//	kafka_topic_partition_{current,oldest}_offset{topic,partition}   (from the partition's leader)
//
// A per-topic or per-partition metric is omitted if it would have more than firn.metrics.partitions.max series.
type TopicCollector struct {
	node      kafka.BrokerID
	image     func() *image.Image
	replicas  *replica.Manager
	maxSeries int

	brokers, partitionCount, current, oldest *prometheus.Desc
}

// NewTopicCollector returns a TopicCollector for the given broker.
func NewTopicCollector(
	node kafka.BrokerID, img func() *image.Image, replicas *replica.Manager, maxSeries int,
) *TopicCollector {
	partition := []string{"topic", "partition"}
	return &TopicCollector{
		node: node, image: img, replicas: replicas, maxSeries: maxSeries,
		brokers: prometheus.NewDesc("kafka_brokers", "Number of brokers in metadata responses.", nil, nil),
		partitionCount: prometheus.NewDesc("kafka_topic_partitions", "Number of partitions in the topic.",
			[]string{"topic"}, nil),
		current: prometheus.NewDesc("kafka_topic_partition_current_offset",
			"High watermark of the partition.", partition, nil),
		oldest: prometheus.NewDesc("kafka_topic_partition_oldest_offset",
			"Log start offset of the partition.", partition, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *TopicCollector) Describe(descriptions chan<- *prometheus.Desc) {
	for _, description := range []*prometheus.Desc{c.brokers, c.partitionCount, c.current, c.oldest} {
		descriptions <- description
	}
}

// Collect implements prometheus.Collector.
func (c *TopicCollector) Collect(metrics chan<- prometheus.Metric) {
	gauge := func(description *prometheus.Desc, value int64, labels ...string) {
		metrics <- prometheus.MustNewConstMetric(description, prometheus.GaugeValue, float64(value), labels...)
	}
	img := c.image()
	if img.Controller == c.node {
		gauge(c.brokers, int64(len(img.AliveBrokers())))
		if img.TopicCount() <= c.maxSeries {
			for topic := range img.Topics() {
				gauge(c.partitionCount, int64(len(topic.Partitions)), topic.Name)
			}
		}
	}
	if c.led(img) > c.maxSeries {
		return
	}
	for topic := range img.Topics() {
		for i := range topic.Partitions {
			if topic.Partitions[i].Leader != c.node {
				continue
			}
			tp := kafka.TopicPartition{Topic: topic.Name, Partition: int32(i)}
			start, highWatermark, ok := c.replicas.Bounds(tp)
			if !ok {
				continue // its log is offline, or the topic is being deleted
			}
			gauge(c.current, highWatermark, topic.Name, strconv.Itoa(i))
			gauge(c.oldest, start, topic.Name, strconv.Itoa(i))
		}
	}
}

// led counts the partitions that this broker leads.
func (c *TopicCollector) led(img *image.Image) (count int) {
	for topic := range img.Topics() {
		for i := range topic.Partitions {
			if topic.Partitions[i].Leader == c.node {
				count++
			}
		}
	}
	return count
}
