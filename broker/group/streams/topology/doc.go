// Package topology validates the topology of a Kafka Streams application, and derives its tasks and internal topics
// from the partition counts of the existing topics. broker/group/streams uses it. It is pure, and creates no topics.
package topology
