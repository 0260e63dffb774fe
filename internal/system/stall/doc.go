// Package stall detects disk operations that take too long, including those that never return. The file system wrapper
// and the databases bracket their operations with Begin and End, and the node's self-check calls Sample. The package
// starts no goroutine and reads no clock.
package stall
