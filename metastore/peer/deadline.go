package peer

import (
	"bufio"
	"io"
	"net"
	"time"
)

// stallTimeout is how long the receiver of a snapshot waits for more data before it gives up. Its raft instance is
// blocked during the transfer.
const stallTimeout = 5 * time.Second

// awaitMessage waits indefinitely for the first byte of the next message, and then sets a deadline for the rest. An
// idle connection needs no deadline: it blocks nothing, and TCP keep-alive closes it if the other machine is gone.
func awaitMessage(conn net.Conn, reader *bufio.Reader) error {
	_ = conn.SetReadDeadline(time.Time{})
	if _, err := reader.Peek(1); err != nil {
		return err
	}
	_ = conn.SetReadDeadline(time.Now().Add(writeTimeout))
	return nil
}

// snapshotReader reads the content of a snapshot with a deadline for each read.
type snapshotReader struct {
	conn    net.Conn
	content io.LimitedReader
	err     error // the first error, kept because raft drains the reader after a failure
}

func (r *snapshotReader) Read(p []byte) (n int, err error) {
	if r.err == nil {
		_ = r.conn.SetReadDeadline(time.Now().Add(stallTimeout))
		n, r.err = r.content.Read(p)
	}
	return n, r.err
}

// snapshotSource reads a snapshot that is being sent, and extends the connection's deadline on each read.
type snapshotSource struct {
	conn    net.Conn
	content io.Reader
	timeout time.Duration
}

func (s snapshotSource) Read(p []byte) (int, error) {
	_ = s.conn.SetDeadline(time.Now().Add(s.timeout))
	return s.content.Read(p)
}

// snapshotWriter writes the content of a snapshot with a deadline for each write.
type snapshotWriter struct{ conn net.Conn }

func (w snapshotWriter) Write(p []byte) (int, error) {
	_ = w.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	return w.conn.Write(p)
}
