package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"

	"github.com/firnlog/firn/broker/auth/audit"
)

// secured wraps a listener in TLS, if configured. The handshake accepts clients without a certificate, because health
// probes have none. If a certificate is required, checkCertificate enforces that when a request is authenticated.
func (s *Server) secured(listener net.Listener) net.Listener {
	store := s.options.Access.TLS
	if store == nil {
		return listener
	}
	config := store.ServerConfig()
	newest := config.GetConfigForClient
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		c, err := newest(hello)
		if err == nil && store.RequiresClientCertificate() {
			c = c.Clone()
			c.ClientAuth = tls.VerifyClientCertIfGiven
		}
		return c, err
	}
	if s.options.Access.Implied {
		return optionalListener{listener, config}
	}
	return tls.NewListener(listener, config)
}

func hasCertificate(r *http.Request) bool { return r.TLS != nil && len(r.TLS.PeerCertificates) > 0 }

// exposed reports whether a request has come from another machine without TLS.
func exposed(r *http.Request) bool {
	remote, _ := netip.ParseAddrPort(r.RemoteAddr) // zero if it is not an IP address
	return r.TLS == nil && !remote.Addr().Unmap().IsLoopback()
}

// checkConnection returns why nobody can authenticate over the connection of a request, or nil.
func (s *Server) checkConnection(r *http.Request) error {
	switch a := &s.options.Access; {
	case !a.Implied || r.TLS != nil:
	case a.TLS != nil && (exposed(r) || a.TLS.RequiresClientCertificate()):
		return errors.New("authentication required: connect with https://")
	case a.Logins != nil && exposed(r):
		return errors.New("authentication required, but passwords and tokens from other machines need TLS: connect from " +
			"the node's machine, or set firn.http.security.listener on the node")
	}
	return s.checkCertificate(r)
}

// checkCertificate verifies the client certificate of a request. It runs for each request, because a CA may have been
// removed from the trust store since the handshake.
func (s *Server) checkCertificate(r *http.Request) error {
	switch store := s.options.Access.TLS; {
	case store == nil:
	case hasCertificate(r):
		return store.TrustsClient(*r.TLS)
	case store.RequiresClientCertificate():
		return errors.New("a client certificate is required")
	}
	return nil
}

// noteHandshake logs a failed TLS handshake. It ignores clients that disconnect or send plain HTTP, which are mostly
// probes.
func (s *Server) noteHandshake(conn net.Conn, state http.ConnState) {
	if optional, ok := conn.(*optionalConn); ok {
		conn = optional.current()
	}
	secured, ok := conn.(*tls.Conn)
	if !ok || state != http.StateClosed {
		return
	}
	// The handshake has already run; this call just returns its result.
	err := secured.HandshakeContext(context.Background())
	var broken *net.OpError
	if err == nil || errors.Is(err, io.EOF) || errors.As(err, new(tls.RecordHeaderError)) ||
		errors.As(err, &broken) && (broken.Op == "read" || broken.Op == "write") {
		return
	}
	who := audit.Who{Address: audit.AddressOf(conn.RemoteAddr())}
	s.options.Access.Audit.LoginFailed(who, auditName, "TLS", err.Error())
}
