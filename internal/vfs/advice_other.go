//go:build !linux

package vfs

import "os"

func keepAccessTime(*os.File) {}

// ReadAhead does nothing on this operating system.
func ReadAhead(File, int64, int64) {}

// WriteBehind does nothing on this operating system.
func WriteBehind(File, int64, int64) {}

// Evict does nothing on this operating system.
func Evict(File, int64, int64) {}
