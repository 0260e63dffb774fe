package heavy

import "net"

// Conn is a connection that is read and written in steps.
func (b *Budget) Conn(conn net.Conn) net.Conn {
	if b == nil {
		return conn
	}
	return &steppedConn{Conn: conn, budget: b}
}

type steppedConn struct {
	net.Conn
	budget *Budget
}

func (c *steppedConn) Read(p []byte) (int, error) { return c.Conn.Read(p[:c.budget.Step(len(p))]) }

func (c *steppedConn) Write(p []byte) (written int, err error) {
	for step := range c.budget.Steps(p) {
		n, err := c.Conn.Write(step)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}
