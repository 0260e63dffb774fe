package vfs

import "golang.org/x/sys/unix"

// MaxDescriptors returns the process's soft limit on file descriptors, capped at 1<<20, or 1024 if it is unknown. Go
// raises the soft limit to about the hard limit at startup.
func MaxDescriptors() int {
	const usual = 1024
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return usual
	}
	const atMost = 1 << 20                     // higher limits make no difference
	return int(min(uint64(limit.Cur), atMost)) //nolint:unconvert // its type differs from system to system
}
