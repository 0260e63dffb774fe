// Package thresholds holds limits that have no setting. Tests of whole nodes lower them, so that a short run reaches
// what takes a cluster days: raft snapshots, sealed manifest objects and more checkpoint shards. Programs cannot set
// them.
package thresholds
