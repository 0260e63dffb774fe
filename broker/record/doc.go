// Package record implements Kafka's record batch, format version 2: a view that reads and patches a batch in place,
// validation of produced batches, iteration over records, a builder, the codecs, and the read_committed filter. The
// protocol layer, the log, replication, tiered storage and the command line use it. It does no I/O, and leaves the
// choice of base offsets to its callers. Validation copies a batch only if a topic setting requires another encoding.
package record
