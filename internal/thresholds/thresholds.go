package thresholds

import "time"

// DefaultTrustWindow is how long data in a log or the disk cache is served without verifying its checksum, after this
// process has written or last verified it.
const DefaultTrustWindow = 10 * time.Minute

// Overrides replaces a node's built-in thresholds in tests. A zero field keeps the default. Snapshots and Manifest are
// replaced as a whole, so set all of their fields or none.
type Overrides struct {
	Snapshots Snapshots
	Manifest  Manifest
	// TrustWindow replaces DefaultTrustWindow, the time for which written or verified log data is served without verifying
	// it again.
	TrustWindow time.Duration
	// MinCheckpointShards is the minimum number of shards over which a checkpoint spreads its topics, from feature
	// level 10. It must be a power of two.
	MinCheckpointShards uint32
	// IndexBlockBytes replaces index.BlockBytes. A segment is indexed if it has at least two blocks.
	IndexBlockBytes int64
}

// Snapshots controls when the metadata log is snapshotted and truncated. Sizes are in bytes, including a fixed overhead
// per entry (see raftlog.Log.Weight).
type Snapshots struct {
	After    uint64        // the size of the log that makes a snapshot due
	Trailing uint64        // the size of the log that is kept after a snapshot
	Interval time.Duration // how often to check whether a snapshot is due
}

// Manifest sets the sizes at which older entries of a manifest move to objects in the bucket. See manifest.Shape.
type Manifest struct{ Head, Leaf, Node int }
