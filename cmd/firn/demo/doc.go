// Package demo demonstrates tiered storage with real events. It produces them, waits until the segments are uploaded
// and their local copies deleted, and reads everything back and compares it: before and after a restart, and after a
// restore from the bucket alone. `firn demo` uses it. It accesses a node only as a client, through its addresses
// (Node), and touches the node's files only to delete them.
package demo
