// Package sharestate defines the stored state of one partition in a share group: a start offset, and the ranges above
// it that were delivered. The group coordinator merges and stores it, partition leaders read and write it through the
// coordinator, and checkpoints copy it. Record locks and sessions are not part of it. The package does no I/O.
package sharestate
