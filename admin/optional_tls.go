package admin

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"sync/atomic"
)

// tlsHandshakeRecord is the first byte that a TLS client sends. No HTTP method starts with it.
const tlsHandshakeRecord = 0x16

// optionalListener serves TLS and plain HTTP on one port. See Access.Implied.
type optionalListener struct {
	net.Listener
	config *tls.Config
}

// Accept implements net.Listener.
func (l optionalListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &optionalConn{limitedConn: limited(conn), config: l.config}, nil
}

// optionalConn uses TLS if the client's first byte starts a handshake. The handshake is part of the first Read, so the
// timeout for the request header applies to it.
type optionalConn struct {
	*limitedConn
	config  *tls.Config
	begun   bool                     // true once the first byte has arrived; used only by Read
	secured atomic.Pointer[tls.Conn] // nil for plain HTTP
}

// Read implements net.Conn.
func (c *optionalConn) Read(p []byte) (int, error) {
	if !c.begun && len(p) > 0 {
		n, err := c.limitedConn.Read(p[:1])
		if c.begun = n > 0; !c.begun || p[0] != tlsHandshakeRecord {
			return n, err
		}
		whole := io.MultiReader(bytes.NewReader([]byte{tlsHandshakeRecord}), c.limitedConn)
		c.secured.Store(tls.Server(rewoundConn{c.limitedConn, whole}, c.config))
	}
	return c.current().Read(p)
}

// Write implements net.Conn.
func (c *optionalConn) Write(p []byte) (int, error) { return c.current().Write(p) }

// Close implements net.Conn.
func (c *optionalConn) Close() error { return c.current().Close() }

func (c *optionalConn) current() net.Conn {
	if secured := c.secured.Load(); secured != nil {
		return secured
	}
	return c.limitedConn
}

// rewoundConn is a connection that is read from its start again.
type rewoundConn struct {
	net.Conn
	whole io.Reader
}

// Read implements net.Conn.
func (c rewoundConn) Read(p []byte) (int, error) { return c.whole.Read(p) }

type optionalConnKey struct{}

func withOptionalConn(ctx context.Context, conn net.Conn) context.Context {
	if optional, ok := conn.(*optionalConn); ok {
		return context.WithValue(ctx, optionalConnKey{}, optional)
	}
	return ctx
}

// withOptionalTLS sets Request.TLS, which net/http does only for a connection that it accepted as a tls.Conn.
func withOptionalTLS(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if conn, ok := r.Context().Value(optionalConnKey{}).(*optionalConn); ok && conn.secured.Load() != nil {
			r.TLS = new(conn.secured.Load().ConnectionState())
		}
		next.ServeHTTP(w, r)
	})
}
