// Package epochs has the rules for leader epochs: where an epoch ends (KIP-101), where two logs diverge (KIP-279), and
// how many epochs a restore skips. Logs, coordinators, share groups, links, exports and imports all use it.
// It is pure: it does no I/O, and never changes a History.
package epochs
