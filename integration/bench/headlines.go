//go:build linux

package main

import "github.com/firnlog/firn/integration/bench/report"

// headlines returns the lines of docs/benchmarks.md. Keep those that Kafka wins, and those that other pages cite.
func headlines() []report.Headline {
	line := func(row string, metric report.Metric, unit, title string) report.Headline {
		return report.Headline{Row: row, Metric: metric, Unit: unit, Title: title}
	}
	cpu := func(row, title string) report.Headline {
		return line(row, report.CPUPerGB, "s/GB", title+": CPU time of the broker")
	}
	const small, keyed = "produce-1KiB-16KiB-p1-acks1-none", "keyed-1k-p100-kafka"
	return append(failoverHeadlines(),
		line(small, report.Rate, "MB/s", "Produce, `acks=1`, 16 KiB requests"),
		line(small, report.P99, "ms", "The same, p99 latency"),
		line("produce-1KiB-1MiB-p1-acks1-none", report.Rate, "MB/s", "Produce, `acks=1`, 1 MiB requests"),
		line("steady-1MiB-lz4", report.Rate, "MB/s", "The same with lz4, while retention deletes segments"),
		line("replicated-1MiB", report.Rate, "MB/s", "Three nodes: produce, `acks=all`, 1 MiB requests"),
		line("replicated-1MiB", report.P99, "ms", "The same, p99 latency"),
		line(keyed, report.P50, "ms", "Three nodes, firn with its backup: 1,000 records a second to 100 partitions, p50"),
		line(keyed, report.P99, "ms", "The same, p99 latency"),
		cpu(keyed, "The same"),
		// These clients fill their own core, so their rate says nothing about the broker.
		cpu("rdkafka-producer-perf", "librdkafka producer, `acks=1`, one partition"),
		cpu("rdkafka-producer-tls", "librdkafka producer, `acks=1`, one partition, TLS"),
		cpu("rdkafka-producer-p500", "librdkafka producer, `acks=1`, 500 partitions"),
		cpu("kafka-producer-transactions", "Java producer, transactions of 10 ms, 16 partitions"),
		line("transactions", report.Transactions, "commits/s", "Eight franz-go producers, transactions of one record"),
		line("consume-hot-1", report.Rate, "MB/s", "One consumer, from the page cache"),
		line("consume-hot-8", report.Rate, "MB/s", "Eight consumers, from the page cache"),
		line("consume-hot-8", report.P99, "ms", "The same, p99 latency"),
		line("endtoend-10MBs", report.P99, "ms", "End-to-end p99 latency at 10 MB/s"),
		line("start-empty", report.StartTime, "ms", "Startup until the first acknowledgement"),
		line("memory", report.Idle, "MB", "Resident memory when idle"),
		line("connections-10000", report.PerConnected, "KiB", "Memory per idle connection"),
		line("produce-1KiB-16KiB-p16-acksall-none-fsync", report.Rate, "MB/s",
			"Produce, `acks=all`, 16 KiB requests, 16 partitions"),
		line("groupcommit-10MBs", report.P99, "ms", "Produce p99 latency at 10 MB/s, `acks=all`"),
		line("s3-replay", report.Rate, "MB/s", "One consumer, one partition of 2 GB (plain requests through a proxy)"),
		line("s3-from-bucket", report.Rate, "MB/s", "The same with `firn consume --from-bucket` (no proxy)"),
		line("s3-consume-p500", report.Elapsed, "s", "One consumer, 500 partitions of five small objects"),
		line("s3-seek-p500", report.Elapsed, "s", "Seek those 500 partitions to a time (one plain request each)"),
		line("s3-replay-columns-1", report.Rate, "MB/s", "Replay JSON with columns, and with zstd alone"),
		line("s3-replay-columns-1", report.Downloaded, "MB", "The same: downloads for 1 GB of records"),
		cpu("packed-slow-replay", "Replay with packing, from an S3 server limited to 50 MB/s"),
		line("hot-beside-backup", report.P99, "ms", "One node with the backup: produce p99 latency at 20 MB/s"),
		line("hot-beside-backup", report.Unthrottled, "MB/s", "The same at full speed"),
	)
}

func failoverHeadlines() []report.Headline {
	line := func(fault string, client report.Metric, title string) report.Headline {
		return report.Headline{Row: "failover-" + fault + "-p6", Metric: client, Unit: "s", Title: title}
	}
	return []report.Headline{
		line("kill-broker", report.RdkafkaWait, "`kill -9`, librdkafka"),
		line("kill-controller", report.RdkafkaWait, "The same if that node is the controller"),
		line("kill-broker", report.JavaWait, "`kill -9`, Java"),
		line("kill-broker", report.FranzWait, "`kill -9`, franz-go"),
		line("loss-broker", report.RdkafkaWait, "All packets are lost, librdkafka"),
		line("loss-broker", report.JavaWait, "All packets are lost, Java"),
		line("loss-broker", report.FranzWait, "All packets are lost, franz-go"),
		line("sigterm-broker", report.RdkafkaWait, "SIGTERM, librdkafka"),
	}
}
