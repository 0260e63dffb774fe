// Package network creates connections over TCP, or in an in-memory network whose hosts can be partitioned and whose
// links can be slow. The server listens on it, and code that connects to other nodes dials through it. Waits in the
// in-memory network count as durable blocking for testing/synctest, so whole clusters run in a bubble with fake time.
// The package carries bytes and knows no protocol.
package network
