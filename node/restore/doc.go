// Package restore creates a node's directories from its bucket alone, following a plan from tiering/restore. It builds
// the metadata and logs with package base, then starts a complete node and commits group offsets to it as a client. It
// also recovers a lost quorum by making a surviving node the only voter.
package restore
