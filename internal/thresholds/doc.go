// Package thresholds holds internal limits that users cannot configure. Tests of whole nodes lower them, so that a
// short run triggers events that take days in a real cluster: taking raft snapshots, moving manifest entries to the
// bucket, and splitting a checkpoint into more shards.
package thresholds
