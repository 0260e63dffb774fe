// Package streams is the state machine of one streams group (KIP-1071). It takes a heartbeat and returns records and a
// response. Epochs, static members and timers are those of consumer groups (broker/group/membership), but members get
// the tasks of the group's topology instead of partitions. A task becomes active only when no other member has it
// active, and no two members of a process have the same task in any role.
//
// broker/group runs it. It reads no clock, takes no lock, never waits and creates no topics.
package streams
