// Package skip represents the offset ranges of a partition that a reader of a time window or of exact values can skip.
// The ranges are computed from manifests and indexes, returned by brokers, and used by the commands and the console.
// The package does no I/O.
package skip
