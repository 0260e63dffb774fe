// Package epochs implements the rules for leader epochs: where an epoch ends (KIP-101), where two logs diverge
// (KIP-279), and how many epochs a restore skips. Logs, coordinators, share groups, links, exports and imports all use
// it. It does no I/O, and never modifies a History.
package epochs
