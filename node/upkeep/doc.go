// Package upkeep presents the partitions of this broker to retention and the log cleaner: a partition's local and
// remote segments as one log with one start and one end. A node passes Partitions to both. The package makes no
// decisions: retention and compaction choose which records are deleted or rewritten.
package upkeep
