// Package state is a broker's Pebble database. It provides separate key spaces of plain bytes, atomic batches,
// snapshots, and one call that makes all earlier writes durable.
//
// The metastore, storage and tiering keep their state in it, each with its own spaces and encoding. raftlog stores the
// raft log in a second database of the same kind. The package never interprets the bytes, and syncs a write only on
// request.
package state
