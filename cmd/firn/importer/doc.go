// Package importer is `firn import`: it sends the rows of files to a topic of any Kafka cluster, each exactly once.
//
// Package rowfile reads the rows. Each transaction holds records and, as the committed offset of a group, the
// position in the file, so the same command goes on after any failure. It keeps no state on the local machine.
package importer
