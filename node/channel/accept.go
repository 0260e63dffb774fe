package channel

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/security/keystore"
	"github.com/firnlog/firn/node/config"
)

const (
	// maxUnauthenticated limits the connections that have not authenticated yet.
	maxUnauthenticated = 1024
	// maxUnauthenticatedPerHost keeps one address from using all of maxUnauthenticated. A node opens only a few
	// connections at a time.
	maxUnauthenticatedPerHost = 64
)

// Guard authenticates and authorizes the connections of the controller listener.
type Guard struct {
	Logins     *login.Listener // nil without SASL
	Authorizer *acl.Authorizer // if nil, every peer that passes TLS and SASL is admitted
}

// Acceptor is a controller listener whose Accept returns only connections that have passed authentication and are
// authorized as cluster nodes. Run must be running for connections to be accepted.
type Acceptor struct {
	net.Listener
	name    string
	tls     *TLS
	guard   Guard
	notices *notices
	passed  chan net.Conn
	open    context.Context
	end     context.CancelFunc

	mu           sync.Mutex // guards the fields below; no other lock is taken while it is held
	strangers    map[string]int
	allStrangers int
	admitted     map[*nodeConn]audit.Who
}

// ListenForNodes opens the controller listener. It returns an *Acceptor if TLS, SASL or an authorizer is configured,
// and a plain listener otherwise.
func (c *Channels) ListenForNodes(
	ctx context.Context, on network.Network, l config.Listener, guard Guard,
) (net.Listener, error) {
	switch {
	case !l.TLS && !l.SASL && guard.Authorizer == nil:
		return on.Listen(ctx, l.Address)
	case c.unfit != nil:
		return nil, c.unfit
	case l.SASL && guard.Logins == nil:
		return nil, errors.New("it has no SASL mechanism: set sasl.enabled.mechanisms")
	}
	socket, err := on.Listen(ctx, l.Address)
	if err != nil {
		return nil, err
	}
	a := &Acceptor{
		Listener: socket, name: l.Name, tls: c.tls[l.Name], guard: guard, notices: c.notices,
		passed: make(chan net.Conn), strangers: map[string]int{}, admitted: map[*nodeConn]audit.Who{},
	}
	a.open, a.end = context.WithCancel(context.WithoutCancel(ctx))
	return a, nil
}

// Accept implements net.Listener.
func (a *Acceptor) Accept() (net.Conn, error) {
	select {
	case conn := <-a.passed:
		return conn, nil
	case <-a.open.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. Accepted connections stay open.
func (a *Acceptor) Close() error {
	a.end()
	return a.Listener.Close()
}

// Run accepts, authenticates and authorizes new connections, and periodically reauthorizes open ones, until ctx ends.
func (a *Acceptor) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() {
		for socket := a.next(); socket != nil; socket = a.next() {
			running.Go(func() { a.receive(socket) })
		}
	})
	look := time.NewTicker(lookInterval)
	defer look.Stop()
	for {
		select {
		case <-look.C:
			a.review()
		case <-ctx.Done():
			_ = a.Close() // it may be closed already
			return nil
		}
	}
}

// next accepts the next connection and counts it as unauthenticated, closing any that would exceed the limits on
// unauthenticated connections. It returns nil once the listener is closed.
func (a *Acceptor) next() net.Conn {
	for a.open.Err() == nil {
		socket, err := a.Listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return nil
		case err != nil: // out of descriptors, for example
			a.notices.warn("failed to accept connection from another node", a.name, a.Addr(), err)
			select {
			case <-time.After(time.Second):
			case <-a.open.Done():
			}
		case a.count(socket, 1):
			return socket
		default:
			a.notices.warn("rejected connection", a.name, socket.RemoteAddr(), errors.New("too many handshakes are in progress"))
			_ = socket.Close()
		}
	}
	return nil
}

// count adjusts the number of unauthenticated connections. It returns false if that would exceed a limit.
func (a *Acceptor) count(socket net.Conn, change int) bool {
	host := hostOf(socket.RemoteAddr().String())
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.allStrangers+change > maxUnauthenticated || a.strangers[host]+change > maxUnauthenticatedPerHost {
		return false
	}
	a.allStrangers += change
	if a.strangers[host] += change; a.strangers[host] == 0 {
		delete(a.strangers, host)
	}
	return true
}

func (a *Acceptor) receive(socket net.Conn) {
	defer a.count(socket, -1)
	conn := &nodeConn{Conn: socket, of: a}
	principal, err := a.identify(conn)
	who := audit.Who{Principal: principal, Address: audit.AddressOf(socket.RemoteAddr())}
	if err != nil || !a.guard.Authorizer.AdmitsNode(who) {
		_ = conn.Close() // the failed check has logged the reason
		return
	}
	a.mu.Lock()
	a.admitted[conn] = who
	a.mu.Unlock()
	select {
	case a.passed <- conn:
	case <-a.open.Done():
		_ = conn.Close()
	}
}

// identify performs the TLS handshake and SASL authentication that the listener requires.
func (a *Acceptor) identify(conn *nodeConn) (principal string, _ error) {
	socket, principal := conn.Conn, wire.Anonymous
	if a.tls != nil {
		secured, named, err := a.tls.Accept(a.open, socket, func() { _ = socket.Close() })
		if err != nil {
			return "", err
		}
		conn.Conn, principal = tlsConn{secured, a.tls}, named
	}
	if a.guard.Logins == nil {
		return principal, nil
	}
	ctx, cancel := context.WithTimeout(a.open, keystore.HandshakeTimeout)
	defer cancel()
	session, principal, err := a.guard.Logins.Accept(ctx, conn.Conn)
	if err == nil {
		conn.Conn = session
	} else if !errors.Is(err, io.EOF) && a.open.Err() == nil {
		a.notices.warn("controller connection failed to authenticate", a.name, socket.RemoteAddr(), err)
	}
	return principal, err
}

// review closes the connections that are no longer authorized.
func (a *Acceptor) review() {
	a.mu.Lock()
	admitted := maps.Clone(a.admitted)
	a.mu.Unlock()
	for conn, who := range admitted {
		if !a.guard.Authorizer.AdmitsNode(who) {
			_ = conn.Close()
		}
	}
}

// nodeConn is a connection that its Acceptor tracks, for reauthorization, until it is closed.
type nodeConn struct {
	net.Conn
	of *Acceptor
}

// Close implements net.Conn.
func (c *nodeConn) Close() error {
	c.of.mu.Lock()
	delete(c.of.admitted, c)
	c.of.mu.Unlock()
	return c.Conn.Close()
}
