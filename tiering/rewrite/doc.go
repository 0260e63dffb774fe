// Package rewrite replaces the remote segments of a log, for compaction, merges, packing, erasure and repair. A Source
// reads a segment object, and a Sink writes a new one. A single metadata commit swaps the old objects, and the manifest
// objects that list them, for the new ones. The old objects remain until no reader or checkpoint needs them. Package
// node/upkeep connects this package to package compaction, which decides which records to keep.
//
// The package also determines the outcome of a transaction whose marker is lost, because the answer depends on what
// rewrites preserve, and downloads segments into a local log when tiered storage is disabled.
package rewrite
