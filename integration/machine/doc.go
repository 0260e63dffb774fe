// Package machine provides what a node or client needs to run in a synctest bubble: in-memory disks that can crash, a
// bucket with realistic timeouts, and a decompressor without finalizers. The scenarios in ./integration and the
// simulation use it; the product never does.
package machine
