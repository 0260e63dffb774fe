package remote

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// ackedBytes returns how many bytes the peer of a TCP connection has acknowledged, or 0 if that is unknown.
func ackedBytes(conn syscall.RawConn) (acked uint64) {
	_ = conn.Control(func(fd uintptr) { // Control fails only if the connection is closed
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			acked = info.Bytes_acked
		}
	})
	return acked
}
