//go:build !linux

package remote

import "syscall"

// ackedBytes returns 0, meaning unknown. On this platform, only reads of the request body show an upload's progress.
func ackedBytes(syscall.RawConn) uint64 { return 0 }
