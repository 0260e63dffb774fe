// Package owner decides whether a cluster may change its bucket. It compares the claims, generations and checkpoints
// there with the metadata, and so recognizes a wrong store, a store that is ahead of the node, and a successor. A node
// passes all its writes and deletions through a Guard. A quorum recovery and `firn tier adopt` use the same check on
// the metadata of a stopped node. The package never deletes a segment, and never delays a read.
package owner
