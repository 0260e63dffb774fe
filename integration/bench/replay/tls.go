//go:build linux

package replay

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
)

// secure puts TLS on a connection, unless config is nil. A system call for each record would make the client slower
// than the broker that it measures, so there are buffers below.
func secure(ctx context.Context, conn net.Conn, config *tls.Config) (net.Conn, error) {
	if config == nil {
		return conn, nil
	}
	const size = 256 << 10
	below := &buffered{Conn: conn, from: bufio.NewReaderSize(conn, size), to: conn}
	above := secured{tls.Client(below, config), bufio.NewWriterSize(conn, size)}
	err := above.HandshakeContext(ctx)
	below.to = above.records
	return above, err
}

type buffered struct {
	net.Conn
	from io.Reader
	to   io.Writer
}

func (b *buffered) Read(p []byte) (int, error)  { return b.from.Read(p) }
func (b *buffered) Write(p []byte) (int, error) { return b.to.Write(p) }

type secured struct {
	*tls.Conn
	records *bufio.Writer
}

func (s secured) Write(p []byte) (int, error) {
	n, err := s.Conn.Write(p)
	if err == nil {
		err = s.records.Flush()
	}
	return n, err
}
