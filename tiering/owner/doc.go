// Package owner decides whether a cluster may modify its bucket. It compares the metadata with the bucket's
// checkpoints, claims (takeovers by restored clusters) and generations (numbered objects written before checkpoints).
// This detects a wrong store, a store that is ahead of the node, and a takeover by another cluster. An operator can
// override the first two by adopting the bucket. A Proof verifies that all nodes of a cluster use the same bucket.
//
// A node passes its writes and deletions through a Guard. A quorum recovery and `firn tier adopt` run the same check on
// a stopped node's metadata. The package never deletes a segment, and never delays a read.
package owner
