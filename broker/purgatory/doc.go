// Package purgatory holds delayed operations that wait for a condition or a deadline: an acks=all produce for the high
// watermark, a fetch for min.bytes, a join for the other members of its group. An operation watches keys, such as
// partitions, and code that changes the state of a key calls Check. Every operation completes exactly once. The package
// does not poll and starts no goroutine per operation: an operation completes on the goroutine that satisfied its
// condition, or on its timer.
package purgatory
