// Package throttle works out which of Kafka's settings throttle some moves (KIP-73), and how to take exactly those away
// again.
//
// What was set is noted in the setting firn.reassign.note, before it is set. So whoever comes next can clean up after a
// command that was killed, or a controller that was replaced, and what operators have set themselves stays. The
// commands and the controller (cluster/rebalance) use it. It is pure: they read the settings and carry the edits out.
package throttle
