// Package window is the state machine of one share group in one partition (KIP-932): a start offset, and the state of
// the offsets above it. It decides which records a member acquires, and what acknowledgements and deadlines do to them.
// Package share runs it on the partition's leader. It has no clock, no lock and no I/O.
package window
