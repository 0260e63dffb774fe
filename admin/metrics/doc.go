// Package metrics has the Prometheus collectors that describe the cluster: NodeCollector for the broker's state and the
// controller, TopicCollector for topics and offsets, and Collector for the lag of consumer groups. A node registers
// them. Metrics have the names of Kafka or kafka_exporter where those have one. Other packages export their own
// metrics. The collectors change nothing.
package metrics
