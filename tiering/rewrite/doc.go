// Package rewrite connects the log cleaner to the remote segments of a log: sources read segment objects, and sinks
// write new ones. One metastore commit replaces the old objects, and the sealed manifest objects that list them, with
// the new ones. The old objects remain until no reader or checkpoint needs them. Package node/upkeep connects it to
// package compaction, which decides which records to keep. Package merge uses it to combine small objects. It also
// reads the outcome of a transaction whose marker is lost, since that depends on what rewrites keep.
package rewrite
