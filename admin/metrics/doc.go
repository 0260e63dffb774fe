// Package metrics provides the Prometheus collectors that describe the cluster: NodeCollector for the broker's state
// and the controller, TopicCollector for topics and offsets, and Collector for the lag of consumer groups. A node
// registers them. A metric that also exists in Kafka or kafka_exporter has the same name here. Other packages export
// their own metrics.
package metrics
