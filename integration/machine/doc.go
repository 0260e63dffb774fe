// Package machine has what a node or a client needs to run in a synctest bubble: disks in memory that can crash, a
// bucket with the timeouts of a real one, and a decompressor without finalizers. The scenarios in ./integration and the
// simulation use it; the product never does.
package machine
