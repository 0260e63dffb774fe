// Package importer implements `firn import`, which produces each row of the input files exactly once to a topic of any
// Kafka cluster.
//
// Package rowfile reads the rows. Each transaction commits records together with the position in the file, which is
// stored as a consumer group's offset. The same command can therefore resume after a failure without any local state.
// The position also holds the offsets of the imported records, so that a later run can detect if the log has lost them.
// `firn replay` writes in the same way, through a Writer.
package importer
