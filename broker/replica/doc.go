// Package replica decides which records a partition accepts and returns on this broker: appends, the high watermark,
// reads, offset lookups, record deletion, and the delayed operations for them. The API handlers use it. It uses
// broker/storage for the local log and a RemoteLog for records in tiered storage. It never talks to clients, raft or an
// object store itself.
//
// The leader commits the records that all in-sync replicas have, and requests ISR changes from the controller. Package
// insync makes those decisions.
package replica
