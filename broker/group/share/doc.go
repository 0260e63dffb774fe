// Package share is the state machine of a share group (KIP-932) at its coordinator: members, assignments, and the
// delivery state of each partition. A partition may be assigned to several members at once, so a rebalance needs no
// revocation step. broker/group drives the state machine, and partition leaders deliver the records. The package reads
// no clock, takes no lock and never waits.
package share
