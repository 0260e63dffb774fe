// Package purgatory holds delayed operations that wait for a condition or a deadline, such as an acks=all produce that
// waits for the high watermark, or a fetch that waits for min.bytes. An operation watches keys, such as partitions, and
// code that changes the state of a key calls Check. Every operation completes exactly once. The package does not poll
// and starts no goroutine per operation: an operation completes in a call of Watch, Check or Close, or on its timer.
package purgatory
