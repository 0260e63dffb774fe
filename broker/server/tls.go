package server

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"sync"
	"time"
)

// TLS secures the connections of a listener.
type TLS interface {
	// Accept performs the TLS handshake with a timeout, and logs failures. principal is "" if SASL identifies the client.
	// If the client stops being trusted before Forget is called, the implementation calls cut to close the connection.
	Accept(ctx context.Context, conn net.Conn, cut func()) (_ *tls.Conn, principal string, err error)
	Forget(conn *tls.Conn)
}

// UseTLS enables TLS on the named listener. It is called between Listen and Run.
func (s *Server) UseTLS(name string, with TLS) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.listeners {
		if s.listeners[i].name == name {
			s.listeners[i].tls = with
		}
	}
}

// tlsLayer is the net.Conn under a tls.Conn. A write timeout breaks a tls.Conn permanently, so after the handshake
// TLS records are only buffered here. The sender writes many in one system call, and handles slow clients as it does
// without TLS. Deadlines, idle handling and closing apply to the socket directly.
type tlsLayer struct {
	net.Conn
	owner   *connection
	with    TLS
	above   *tls.Conn // nil until the handshake is over
	probing bool      // set by readReady, to make Read non-blocking
	small   []byte    // the sender's buffer for small responses

	mu     sync.Mutex // guards the field below: TLS also writes while it reads, when the client changes its keys
	sealed []byte
}

// secure enables TLS on a connection before it is served. A nil argument leaves it in plaintext.
func (c *connection) secure(with TLS) {
	if with != nil {
		c.sender.tls = &tlsLayer{Conn: c.conn, owner: c, with: with}
	}
}

// readAll calls readRequests. With TLS, it first performs the handshake, and checks for buffered data before the
// connection becomes idle.
func (c *connection) readAll() error {
	t := c.sender.tls
	if t == nil {
		return c.readRequests()
	}
	if t.above == nil {
		if err := t.shakeHands(); err != nil {
			return err
		}
	}
	for {
		if err := c.readRequests(); err != errSilent {
			return err
		}
		// Only the socket wakes an idle connection, but TLS may already have buffered the next request.
		n, err := t.readReady(c.frames.prefix[:])
		c.frames.carried = n
		switch {
		case n > 0:
		case errors.Is(err, os.ErrDeadlineExceeded):
			return errSilent
		default:
			return err
		}
	}
}

func (t *tlsLayer) shakeHands() error {
	c := t.owner
	select {
	case <-c.server.draining: // a later shutdown interrupts the handshake through stopReading
		return errDraining
	default:
	}
	c.sender.sentAny = true // makes the connection linger, so that a rejected client can read the alert
	above, principal, err := t.with.Accept(c.info.Context, t, c.cut)
	if err != nil {
		return err
	}
	t.above = above
	if principal != "" {
		c.info.SetPrincipal(principal)
	}
	c.frames.lastRead = time.Now()
	return nil
}

// cut closes a connection from another goroutine.
func (c *connection) cut() {
	c.cancel()
	if tcp, ok := c.conn.(*net.TCPConn); ok {
		_ = tcp.CloseRead() // wakes an idle connection; fails if it is already closed
	}
}

// read reads decrypted bytes into p. Like frameReader.read, it sends any held responses before it blocks.
func (t *tlsLayer) read(p []byte) (int, error) {
	c := t.owner
	if err := c.info.Context.Err(); err != nil {
		return 0, err // discard the buffered requests of a disconnected client
	}
	if len(c.unsent) > 0 {
		if n, _ := t.readReady(p); n > 0 { // the Read below repeats any error
			return n, nil
		}
		if err := c.sendUnsent(); err != nil {
			return 0, err
		}
	}
	return t.above.Read(p)
}

// readReady reads what can be decrypted without waiting.
func (t *tlsLayer) readReady(p []byte) (int, error) {
	t.probing = true
	defer func() { t.probing = false }()
	return t.above.Read(p)
}

// Read implements net.Conn.
func (t *tlsLayer) Read(p []byte) (int, error) {
	if !t.probing {
		return t.Conn.Read(p)
	}
	if n := t.owner.frames.ready.read(t.owner.sender.raw, p); n > 0 {
		return n, nil
	}
	return 0, os.ErrDeadlineExceeded // a temporary error, after which a tls.Conn can still read
}

// Write implements net.Conn.
func (t *tlsLayer) Write(record []byte) (int, error) {
	if t.above == nil {
		return t.Conn.Write(record)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.sealed) > 2*sealedTogether {
		return 0, errors.New("the client sent too many TLS key updates without a request")
	}
	t.sealed = append(t.sealed, record...)
	return len(record), nil
}

// collectIn makes the given slice the buffer for outgoing TLS records until take is called. It keeps any records that
// are already buffered.
func (t *tlsLayer) collectIn(memory []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sealed = append(memory[:0], t.sealed...)
}

// take removes and returns the buffered outgoing TLS records.
func (t *tlsLayer) take() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	sealed := t.sealed
	t.sealed = nil
	return sealed
}

// end sends close_notify on a best-effort basis. It does nothing without TLS.
func (t *tlsLayer) end() {
	if t == nil || t.above == nil {
		return
	}
	t.with.Forget(t.above)
	_ = t.above.CloseWrite() // only buffers close_notify; the Write below sends it
	if t.SetWriteDeadline(time.Now().Add(lingerMax)) == nil {
		_, _ = t.Conn.Write(t.take())
	}
}
