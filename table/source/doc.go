// Package source reads a topic's committed batches. It reads the offsets that a bulk.Snapshot covers directly from the
// bucket, and the rest through the Kafka protocol, from firn or any other cluster.
//
// `firn export`, `firn replay` and the export process that a broker starts use it. The caller provides the Kafka client
// and the snapshot, and is responsible for pinning the snapshot's objects.
package source
