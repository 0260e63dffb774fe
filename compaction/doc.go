// Package compaction is the log cleaner: it removes records whose key has a newer record (KIP-58, KIP-354, KIP-534). A
// pass maps the keys in the dirty part of a log to their latest offsets, then rewrites the sealed segments without the
// superseded records. A node runs its pool of workers, and node/upkeep provides the logs. It never touches the active
// segment, records above the last stable offset, files, or replication.
package compaction
