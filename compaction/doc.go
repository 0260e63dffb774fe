// Package compaction is the log cleaner: it removes records whose key has a newer record (KIP-58, KIP-354, KIP-534). A
// pass maps the keys in the dirty part of a log to their latest offsets, then rewrites the sealed segments without the
// superseded records. Each node runs one Cleaner, and node/upkeep provides the logs. The package never rewrites the
// active segment or records above the last stable offset, and leaves file access and replication to the implementations
// of Log.
package compaction
