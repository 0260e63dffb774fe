package remote

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// dialTimeout is the time after which a host counts as unreachable. A retry resolves the host name again.
	dialTimeout = 5 * time.Second
	// idleConnection is how long an idle connection is kept for reuse.
	idleConnection = 90 * time.Second
	// writeBuffer is the write buffer size per connection. A large buffer saves system calls and CPU.
	writeBuffer = 256 << 10
	// readBuffer is the read buffer size per connection. It can be small, because large reads bypass it.
	readBuffer = 32 << 10
)

func newTransport(budget *heavy.Budget) *http.Transport {
	dialer := &net.Dialer{Timeout: dialTimeout, KeepAlive: 30 * time.Second}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		socket, err := conn.(*net.TCPConn).SyscallConn()
		if err != nil {
			return nil, errors.Join(err, conn.Close())
		}
		return &socketConn{Conn: budget.Conn(conn), socket: socket}, nil
	}
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         dial,
		TLSHandshakeTimeout: dialTimeout,
		MaxConnsPerHost:     objectstore.MaxConnections,
		MaxIdleConnsPerHost: objectstore.MaxConnections,
		IdleConnTimeout:     idleConnection,
		WriteBufferSize:     writeBuffer,
		ReadBufferSize:      readBuffer,
		DisableCompression:  true, // ranges must refer to the stored bytes
		ForceAttemptHTTP2:   false,
	}
}

// exceptLinkLocal wraps a proxy function so that requests to link-local addresses, such as instance metadata services,
// bypass the proxy. A proxy would reach the metadata service of its own machine, and could read the tokens.
func exceptLinkLocal(proxy func(*http.Request) (*url.URL, error)) func(*http.Request) (*url.URL, error) {
	return func(request *http.Request) (*url.URL, error) {
		if net.ParseIP(request.URL.Hostname()).IsLinkLocalUnicast() {
			return nil, nil
		}
		return proxy(request)
	}
}
