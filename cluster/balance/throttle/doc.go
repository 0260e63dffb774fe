// Package throttle computes the Kafka settings that throttle a set of reassignments (KIP-73), and the edits that remove
// exactly those again.
//
// The settings are recorded in firn.reassign.note before they are applied. So a later command or controller can clean
// up after one that was killed, and settings made by operators remain. The commands and the controller
// (cluster/rebalance) use it. It is pure: they read the settings and apply the edits.
package throttle
