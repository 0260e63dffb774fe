// Package metrics measures how far the consumer groups that this broker coordinates lag behind their partitions. A node
// registers its collector. The metrics have kafka_exporter's names; others give the lag in seconds:
//
//	kafka_consumergroup_members{consumergroup}
//	kafka_consumergroup_{current_offset,lag,lag_seconds}{consumergroup,topic,partition}
//	kafka_consumergroup_{current_offset_sum,lag_sum}{consumergroup,topic}, _lag_seconds_max{consumergroup,topic}
//
// Each kind has at most firn.metrics.partitions.max series (MX-10); sums come first. Groups whose names differ only in
// bytes that are not text appear as one, with the lowest of their offsets.
package metrics
