// Package convert turns a restore point into ordinary remote segments, for a restore. It appends the batches of the
// backup objects to scratch logs, ends their open transactions, and uploads the segments under the lost cluster's
// prefix. The next restore plan finds the segments by listing the bucket, even after an interruption. A restore's
// conversion never changes metadata.
//
// Quorum recovery also uses it, but converts only up to the last stable offset and writes no transaction markers.
// Elections uses it in a running cluster, and commits the segments before it elects the leader of their partition.
package convert
