// Package thresholds holds thresholds that have no setting. Tests of whole nodes lower them, so that a short run
// reaches what a cluster does after days: raft snapshots and sealed parts of manifests. No program can set them.
package thresholds
