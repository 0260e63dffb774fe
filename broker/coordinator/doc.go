// Package coordinator is the common runtime of the group and transaction coordinators. A journal is a partition of
// __consumer_offsets or __transaction_state. Its view stores the latest record of each key in the state database, along
// with the last applied offset, so a broker that takes over a partition reads only the records written since.
//
// A view is always updated from the journal, below the high watermark. The package knows no record format or protocol.
// The coordinators do, and a Shard guards their in-memory state.
package coordinator
