// Package raftlog stores the durable state of hashicorp/raft: its log, term, vote and snapshots. They are in one Pebble
// database (state.DB) in a separate directory.
//
// metastore.Store opens it and passes the three stores to raft. It never interprets a command or the contents of a
// snapshot.
package raftlog
