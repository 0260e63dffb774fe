// Package importer implements `firn import`, which produces each row of the input files exactly once to a topic of any
// Kafka cluster.
//
// Package archive finds the files, and package rowfile reads their rows. Each transaction commits records together with
// the progress of their files, which is stored in pages as the offsets of consumer groups. The same command can
// therefore resume after a failure without any local state. A page also holds the offsets of its records, so that a
// later run can detect if the log has lost them. `firn replay` writes in the same way, through a Writer.
package importer
