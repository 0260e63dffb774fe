// Package command defines the commands of the metadata log, each a struct with a versioned binary encoding, and the
// values of the tiered storage state machine, such as manifest items and garbage entries.
//
// Callers propose commands through metastore.Store, whose state machine decodes and applies them. A command carries
// every id, size and elapsed time that it needs. The package reads no clock, uses no randomness, and depends on neither
// raft nor Pebble.
package command
