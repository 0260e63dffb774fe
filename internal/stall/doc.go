// Package stall detects disk operations that take too long, including those that never return. The file system wrapper
// and the databases mark their operations, and the node's self-check samples them. It starts no goroutine and reads no
// clock.
package stall
