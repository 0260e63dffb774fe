//go:build !linux

package lowpriority

// lowerPriority does nothing: there is no portable way to lower the priority of one thread.
func lowerPriority() {}

// Process does nothing on systems other than Linux.
func Process() {}
