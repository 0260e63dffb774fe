//go:build !linux

package server

import "syscall"

// readyReader is a stub that never returns data, because non-blocking reads are implemented only on Linux.
type readyReader struct{}

func (readyReader) read(syscall.RawConn, []byte) int { return 0 }
