// Package streams is the state machine of one streams group (KIP-1071). It takes a heartbeat and returns records and a
// response. Epochs, static members and timers work as in consumer groups (broker/group/membership), but members are
// assigned the tasks of the group's topology instead of partitions. A task becomes active on a member only when it is
// active on no other, and no two members of a process hold the same task in any role.
//
// broker/group drives the state machine. The package reads no clock, takes no lock, never waits and creates no topics.
package streams
