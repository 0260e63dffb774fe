// Package coordinator is the common runtime of the group and transaction coordinators. A journal is a partition of
// __consumer_offsets or __transaction_state. Its view stores the latest record of each key in the state database, along
// with the last applied offset, so a broker that takes over a partition reads only the records written since.
//
// A view is updated only from journal records below the high watermark. Record formats and protocols are left to the
// coordinators, whose in-memory state for each journal is guarded by a Shard.
package coordinator
