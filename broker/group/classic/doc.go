// Package classic is the state machine of one group of the classic protocol: members join, the group chooses a leader,
// the leader assigns partitions, the others sync, and all send heartbeats (KIP-62, KIP-134, KIP-345, KIP-394, KIP-814).
// It takes an event and returns a machine.Step. broker/group owns the groups, executes the steps and runs the timers.
//
// The package never reads a clock, waits, appends to a log or stores offsets. It has no lock: the caller passes one
// event at a time. It completes each waiter exactly once.
package classic
