// Package throttle computes the Kafka settings that throttle a set of reassignments (KIP-73), and the edits that remove
// exactly those settings again.
//
// The settings are recorded in firn.reassign.note before they are applied. If a command or controller is killed, its
// successor can therefore clean up without touching the settings that operators made. The package does no I/O: its
// callers, the firn commands and the controller (cluster/rebalance), read the settings and apply the edits.
package throttle
