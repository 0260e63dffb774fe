// Package tagged encodes firn-specific information about brokers, topics, partitions and streams groups in tagged
// fields of Kafka messages, which other Kafka implementations and older releases ignore. The broker writes the response
// fields; other nodes, the console and the command line read them. For streams groups, whose statuses Kafka sends only
// to members, it also reads the rest of the description.
//
// The package does no I/O. See docs/internals/format.md for the layouts.
package tagged
