// Package restore creates a node's directories from its bucket alone, following a plan from tiering/restore. It creates
// the metadata and logs on the node's first stage, and commits group offsets as a client of a complete node. It also
// recovers a lost quorum by making a surviving node the only voter.
package restore
