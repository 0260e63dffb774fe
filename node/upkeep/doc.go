// Package upkeep presents the partitions of this broker to retention, eviction and the log cleaner: a partition's
// local and remote segments as one log with one start and one end. A node passes Partitions to all three. The package
// makes no decisions: retention and compaction choose which records are deleted or rewritten.
package upkeep
