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
	// Accept shakes hands in a bounded time, and logs why that failed. principal is "" where a login names the client. It
	// calls cut, until Forget, if the client is not trusted any more.
	Accept(ctx context.Context, conn net.Conn, cut func()) (_ *tls.Conn, principal string, err error)
	Forget(conn *tls.Conn)
}

// UseTLS has the listener with a name speak TLS. It is called between Listen and Run.
func (s *Server) UseTLS(name string, with TLS) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.listeners {
		if s.listeners[i].name == name {
			s.listeners[i].tls = with
		}
	}
}

// tlsLayer is the net.Conn under a connection's TLS. One write that times out breaks a tls.Conn for good, so after the
// handshake its records only go into memory. The sender takes them from there, many for one system call, and treats a
// slow client as it does without TLS. Deadlines, resting and closing all stay with the socket.
type tlsLayer struct {
	net.Conn
	owner   *connection
	with    TLS
	above   *tls.Conn // nil until the handshake is over
	probing bool      // the reader does not want to wait
	small   []byte    // the sender's memory for small answers

	mu     sync.Mutex // guards the field below: TLS also writes while it reads, when the client changes its keys
	sealed []byte
}

// secure puts TLS on a connection that is not served yet; nil leaves it plain.
func (c *connection) secure(with TLS) {
	if with != nil {
		c.sender.tls = &tlsLayer{Conn: c.conn, owner: c, with: with}
	}
}

// readAll is readRequests with what TLS needs before and after it.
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
		// Only the socket wakes a connection that rests, and TLS may have taken the next request out of it already.
		n, err := t.readReady(c.frames.prefix[:])
		switch c.frames.carried = n; {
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
	case <-c.server.draining: // a later stop ends the handshake by stopReading
		return errDraining
	default:
	}
	c.sender.sentAny = true // so the connection lingers, and a client that is refused can read why
	above, principal, err := t.with.Accept(c.info.Context, t, c.cut)
	if err != nil {
		return err
	}
	if t.above = above; principal != "" {
		c.info.SetPrincipal(principal)
	}
	c.frames.lastRead = time.Now()
	return nil
}

// cut ends a connection from outside.
func (c *connection) cut() {
	c.cancel()
	if tcp, ok := c.conn.(*net.TCPConn); ok {
		_ = tcp.CloseRead() // wakes it if it rests; fails if it is closed already
	}
}

// read is frameReader.read through TLS.
func (t *tlsLayer) read(p []byte) (int, error) {
	c := t.owner
	if err := c.info.Context.Err(); err != nil {
		return 0, err // what TLS holds of a client that was cut is not handled
	}
	if len(c.unsent) > 0 {
		if n, _ := t.readReady(p); n > 0 { // a failure comes again below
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
	return 0, os.ErrDeadlineExceeded // the one error after which TLS reads on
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

// collectIn has records go into some memory until take.
func (t *tlsLayer) collectIn(memory []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sealed = append(memory[:0], t.sealed...)
}

// take returns the records that are to be sent.
func (t *tlsLayer) take() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	sealed := t.sealed
	t.sealed = nil
	return sealed
}

// end tells the client that nothing more comes, if there is TLS and the client still listens.
func (t *tlsLayer) end() {
	if t == nil || t.above == nil {
		return
	}
	t.with.Forget(t.above)
	_ = t.above.CloseWrite() // after a failure there is an alert to send in its place
	if t.SetWriteDeadline(time.Now().Add(lingerMax)) == nil {
		_, _ = t.Conn.Write(t.take())
	}
}
