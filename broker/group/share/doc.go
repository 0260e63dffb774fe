// Package share is the state machine of a share group (KIP-932) at its coordinator: members, assignments, and the
// state of each partition. Several members may have a partition, so nothing is ever revoked. broker/group runs it, and
// partition leaders hand out the records. It reads no clock, takes no lock and never waits.
package share
