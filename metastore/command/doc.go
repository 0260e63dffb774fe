// Package command defines the commands of the metadata log, each a typed struct with a versioned binary encoding, and
// the values of the tiered storage state machine (segment entries, garbage).
//
// The api, replica and tiering packages build commands and propose them through metastore.Store, whose state machine
// decodes and applies them. A command carries every id, size and elapsed time that it needs. The package reads no
// clock, uses no randomness, and knows neither raft nor Pebble.
package command
