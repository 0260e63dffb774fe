package heavy

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// Conn wraps a connection for background work. Reads and writes are split into steps, with a call to Yield before each.
func (b *Budget) Conn(conn net.Conn) net.Conn {
	if b == nil {
		return conn
	}
	stepped := &steppedConn{Conn: conn, budget: b}
	if socket, ok := conn.(syscall.Conn); ok {
		stepped.socket, _ = socket.SyscallConn() // ignore the error: it occurs only for a connection whose reads fail too
	}
	return stepped
}

type steppedConn struct {
	net.Conn
	budget *Budget
	socket syscall.RawConn // nil unless Conn is a syscall.Conn, as a plain TCP connection is
}

// Read reads at most one step. Under live traffic, it waits for data before it yields. If it yielded first, all
// connections that became readable together would each copy one step ahead of a live request.
func (c *steppedConn) Read(p []byte) (int, error) {
	if c.socket != nil && len(p) > 0 && c.budget.Shared() && c.socket.Read(isReadable) != nil {
		return c.Conn.Read(p) // let Read report the deadline or the closed connection with its usual error
	}
	return c.Conn.Read(p[:c.budget.Step(len(p))])
}

// isReadable reports whether a read would return at once. Unlike a read with MSG_PEEK, it does not consume the socket's
// pending error.
func isReadable(socket uintptr) bool {
	asked := [1]unix.PollFd{{Fd: int32(socket), Events: unix.POLLIN}}
	ready, err := unix.Poll(asked[:], 0)
	return ready > 0 || err != nil
}

func (c *steppedConn) Write(p []byte) (written int, err error) {
	for step := range c.budget.Steps(p) {
		n, err := c.Conn.Write(step)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}
