package keystore

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"
)

// HandshakeTimeout is the time that a client has to complete the TLS handshake after connecting.
const HandshakeTimeout = 10 * time.Second

// ErrSilent means that a client disconnected or timed out without sending a ClientHello, as load balancers do.
var ErrSilent = errors.New("the client did not start a TLS handshake")

var errCrowded = errors.New("too many handshakes are in progress")

// Accept performs the server side of a TLS handshake. It also returns the client's SNI name, for information only.
// Errors for common failures omit details that vary between connections, such as ports. CheckServer must have
// succeeded.
func (s *Store) Accept(ctx context.Context, conn net.Conn) (_ *tls.Conn, serverName string, err error) {
	ctx, cancel := context.WithTimeout(ctx, HandshakeTimeout)
	defer cancel()
	var (
		greeted bool
		leave   func()
	)
	first := s.policy.config()
	first.GetConfigForClient = func(hello *tls.ClientHelloInfo) (_ *tls.Config, err error) {
		const longestName = 253 // the DNS limit
		greeted, serverName = true, hello.ServerName[:min(len(hello.ServerName), longestName)]
		host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
		leave, err = s.handshakes.enter(ctx, host) // after the ClientHello, so silent clients take no slot
		return s.current.Load().server, err
	}
	secured := tls.Server(conn, first)
	err = secured.HandshakeContext(ctx)
	if leave != nil {
		leave()
	}
	switch {
	case err == nil:
		return secured, serverName, nil
	case !greeted && (ctx.Err() != nil || gone(err)):
		return nil, "", ErrSilent
	case greeted && leave == nil:
		return nil, serverName, errCrowded
	}
	return nil, serverName, explain(err)
}

// ServerConfig returns a TLS configuration for a server that performs handshakes and enforces their timeout itself.
// Each returned configuration has its own limit on concurrent handshakes, so its clients cannot starve Accept.
// Handshakes use the certificates of the latest Reload. CheckServer must have succeeded.
func (s *Store) ServerConfig() *tls.Config {
	c, handshakes := s.policy.config(), newHandshakeSlots()
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		ctx, cancel := context.WithTimeout(hello.Context(), HandshakeTimeout)
		defer cancel()
		host, _, _ := net.SplitHostPort(hello.Conn.RemoteAddr().String())
		leave, err := handshakes.enter(ctx, host)
		if err != nil {
			return nil, errCrowded
		}
		context.AfterFunc(hello.Context(), leave) // the context ends with the handshake
		return s.current.Load().server, nil
	}
	return c
}

// Connect performs the client side of a TLS handshake with a host.
func (s *Store) Connect(ctx context.Context, conn net.Conn, host string) (*tls.Conn, error) {
	secured := tls.Client(conn, ForHost(s.Client(), host))
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, explain(err)
	}
	return secured, nil
}

// gone reports whether the other end has closed or reset the connection.
func gone(err error) bool {
	var failed *net.OpError
	return errors.Is(err, io.EOF) || errors.As(err, &failed) && (failed.Op == "read" || failed.Op == "write")
}

// explain describes a handshake failure for an operator, without details that vary, such as ports and times.
func explain(err error) error {
	var (
		header     tls.RecordHeaderError
		unverified *tls.CertificateVerificationError
		alert      *net.OpError
	)
	switch {
	case errors.As(err, &header) && header.Conn != nil:
		return fmt.Errorf("the peer uses %s", protocolOf(string(header.RecordHeader[:])))
	case errors.As(err, &unverified):
		return explainCertificate(unverified.UnverifiedCertificates[0], unverified.Err)
	case errors.As(err, &alert) && alert.Op == "remote error":
		return fmt.Errorf("the peer rejected the handshake (%w): check that it trusts this node's CA, and that the "+
			"certificate covers the host", alert.Err)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("the handshake timed out: %w", err)
	case gone(err):
		return errors.New("the peer disconnected during the handshake: check that it uses TLS and trusts this node's CA")
	case strings.Contains(err.Error(), "bad record MAC"):
		// In TLS 1.3, OpenSSL sends its rejection unencrypted, which Go reports as a bad MAC.
		return fmt.Errorf("the peer aborted the handshake (%w): check that it trusts this node's CA", err)
	case strings.Contains(err.Error(), "didn't provide a certificate"):
		return errors.New("the client sent no certificate, but ssl.client.auth is required: it has no key store, or no " +
			"certificate from a CA in this listener's trust store")
	}
	return err
}

func protocolOf(start string) string {
	switch {
	case start[0] == 0:
		return "Kafka without TLS: set its security.protocol to SSL or SASL_SSL"
	case strings.HasPrefix(start, "firn"):
		return "the controller protocol without TLS: give all nodes the same listener.security.protocol.map"
	case strings.HasPrefix(start, "GET "), start == "POST ", start == "HEAD ":
		return "HTTP without TLS"
	}
	return "no TLS"
}

func explainCertificate(c *x509.Certificate, err error) error {
	var (
		invalid x509.CertificateInvalidError
		unknown x509.UnknownAuthorityError
	)
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return fmt.Errorf("the certificate of %s has expired or is not valid yet: it is valid from %s to %s",
			Subject(invalid.Cert), invalid.Cert.NotBefore.Format(time.RFC3339), invalid.Cert.NotAfter.Format(time.RFC3339))
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return fmt.Errorf("the certificate of %s lacks an extended key usage: a client needs clientAuth, a node "+
			"serverAuth and clientAuth", Subject(c))
	case errors.As(err, &unknown):
		return fmt.Errorf("the certificate of %s is signed by %s, which is not in the trust store: %w", Subject(c),
			distinguishedName(c.RawIssuer), err)
	}
	return fmt.Errorf("the certificate of %s: %w", Subject(c), err)
}
