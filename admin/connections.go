package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/admin/call"
)

const (
	// maxConnectionsOfAddress limits the connections from one client address. It allows for forty browsers behind a proxy.
	maxConnectionsOfAddress = 256
	// maxRequestMemory bounds the estimated memory of the headers, bodies and responses of all requests in progress.
	maxRequestMemory = 128 << 20
	// maxRequestMemoryOfAddress is the share of maxRequestMemory that one client address may use. It is enough for the
	// largest request (creating a pin), and leaves a quarter of the total to other addresses.
	maxRequestMemoryOfAddress = 96 << 20
	// freeRequestMemory is the memory that each request may use without counting against the limits, so that probes,
	// scrapes and other small requests are never rejected for lack of memory.
	freeRequestMemory = 128 << 10
	// headerByteCost is the memory charged per byte of a request header. It assumes the worst case of many short lines.
	headerByteCost = 16
	// rejectionReminder is the minimum interval between log messages about rejected connections or requests.
	rejectionReminder = time.Minute
)

// limitedListener limits the number of connections per client address and the memory used by requests. A request over
// the memory limit is rejected, not queued: requests that wait while already holding memory could deadlock.
type limitedListener struct {
	net.Listener
	logger *slog.Logger

	mu        sync.Mutex // guards the fields below, and the mutable fields of addressUse and limitedConn; a leaf lock
	addresses map[string]*addressUse
	memory    int64
	logged    time.Time
}

// addressUse tracks the connections and request memory of one client address.
type addressUse struct {
	conns  []*limitedConn // the oldest first
	memory int64
}

// limitedConn is a connection of a limitedListener. With TLS, the tls.Conn wraps it.
type limitedConn struct {
	net.Conn
	listener *limitedListener
	address  string

	use      *addressUse // nil once the connection is closed
	state    http.ConnState
	cost     int64 // memory of the current request, including freeRequestMemory
	rejected error // set if the request header exceeded the memory limit
}

func newLimitedListener(listener net.Listener, logger *slog.Logger) *limitedListener {
	return &limitedListener{Listener: listener, logger: logger, addresses: map[string]*addressUse{}}
}

// Accept implements net.Listener. If the client's address is at its connection limit, Accept closes an idle connection
// from that address, or the new connection if none is idle.
func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		accepted, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		conn := &limitedConn{Conn: accepted, listener: l, address: hostOf(accepted.RemoteAddr().String())}
		surplus := l.add(conn)
		if surplus != nil {
			_ = surplus.Close() // it has no request in progress
		}
		if surplus != conn {
			return conn, nil
		}
		l.logRejection(conn.address, errors.New("too many connections from this address"))
	}
}

// add registers conn. If its address now exceeds the connection limit, add returns the connection to close: an idle one
// if possible, and otherwise conn.
func (l *limitedListener) add(conn *limitedConn) (surplus *limitedConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if conn.use = l.addresses[conn.address]; conn.use == nil {
		conn.use = &addressUse{}
		l.addresses[conn.address] = conn.use
	}
	if conn.use.conns = append(conn.use.conns, conn); len(conn.use.conns) <= maxConnectionsOfAddress {
		return nil
	}
	for _, other := range conn.use.conns {
		if other.state == http.StateIdle && other.cost == 0 {
			return other
		}
	}
	return conn
}

func (l *limitedListener) logRejection(address string, reason error) {
	l.mu.Lock()
	now := time.Now()
	due := now.Sub(l.logged) >= rejectionReminder
	if due {
		l.logged = now
	}
	l.mu.Unlock()
	if due {
		l.logger.Warn("HTTP request rejected", "remote", address, "err", reason)
	}
}

// Read implements net.Conn. It charges header bytes against the memory limits. Caller.Guard charges body bytes as the
// handler reads them, because an unread body uses no memory.
func (c *limitedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.listener.mu.Lock()
	if c.state != http.StateActive && c.rejected == nil {
		c.rejected = c.setCost(c.cost + int64(n)*headerByteCost)
	}
	rejected := c.rejected
	c.listener.mu.Unlock()
	if rejected != nil {
		c.listener.logRejection(c.address, rejected)
		return 0, &net.OpError{Op: "read", Net: "tcp", Err: rejected} // net/http closes the connection
	}
	return n, err
}

// Charge implements call.Meter.
func (c *limitedConn) Charge(bytes int64) error {
	c.listener.mu.Lock()
	err := c.setCost(c.cost + bytes)
	c.listener.mu.Unlock()
	if err != nil {
		c.listener.logRejection(c.address, err)
	}
	return err
}

// setCost sets the memory charged to the current request, or fails if a memory limit would be exceeded. The caller
// holds c.listener.mu.
func (c *limitedConn) setCost(cost int64) error {
	more := max(cost, freeRequestMemory) - max(c.cost, freeRequestMemory)
	switch {
	case c.use == nil:
		return nil
	case c.listener.memory+more > maxRequestMemory, c.use.memory+more > maxRequestMemoryOfAddress:
		return call.Busy()
	}
	c.cost, c.use.memory, c.listener.memory = cost, c.use.memory+more, c.listener.memory+more
	return nil
}

// setState records the connection's net/http state, and releases the request's memory when it becomes idle. A
// connection is active from the end of a request header to the end of the response.
func (c *limitedConn) setState(state http.ConnState) {
	c.listener.mu.Lock()
	defer c.listener.mu.Unlock()
	c.state = state
	if state == http.StateIdle {
		_ = c.setCost(0) // lowering the cost cannot fail
	}
}

// Close implements net.Conn.
func (c *limitedConn) Close() error {
	c.listener.mu.Lock()
	if use := c.use; use != nil {
		_ = c.setCost(0) // lowering the cost cannot fail
		c.use, use.conns = nil, slices.DeleteFunc(use.conns, func(other *limitedConn) bool { return other == c })
		if len(use.conns) == 0 {
			delete(c.listener.addresses, c.address)
		}
	}
	c.listener.mu.Unlock()
	return c.Conn.Close()
}

// CloseWrite lets net/http deliver an error response to a client that is still sending.
func (c *limitedConn) CloseWrite() error {
	if conn, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return conn.CloseWrite()
	}
	return nil
}

// limited returns the limitedConn under a connection that the server has accepted.
func limited(conn net.Conn) *limitedConn {
	switch outer := conn.(type) {
	case *tls.Conn:
		conn = outer.NetConn()
	case *optionalConn:
		conn = outer.limitedConn
	}
	return conn.(*limitedConn)
}

func connContext(ctx context.Context, conn net.Conn) context.Context {
	return call.WithMeter(withOptionalConn(ctx, conn), limited(conn))
}

func (s *Server) connState(conn net.Conn, state http.ConnState) {
	limited(conn).setState(state)
	s.noteHandshake(conn, state)
}
