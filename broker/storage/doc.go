// Package storage implements the local part of a partition's log: segments and indexes in Kafka's formats, producer
// state, leader epochs, flushing and recovery. Its Manager owns a broker's local logs and moves them between log
// directories.
//
// broker/replica appends and reads. Tiered storage and retention list segments and advance the start offsets. The
// package decides when data is durable. It does no authorization, and relies on its callers for information about other
// replicas, cluster metadata and remote segments.
package storage
