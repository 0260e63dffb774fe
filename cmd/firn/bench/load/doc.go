// Package load generates load on a Kafka cluster and measures throughput and latency. Load produces at a fixed rate or
// as fast as possible. EndToEnd also consumes the records, and reports lost and duplicate ones. At a fixed rate,
// latency is measured from a record's scheduled send time, so a slow response also counts for the records that waited
// behind it.
//
// `firn bench` uses it. The package never parses flags or creates clients.
package load
