package keystore

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// ForHost returns a copy of a client configuration that verifies the server as host, or as config.ServerName if that is
// set. As in Java and OpenSSL, a certificate without DNS subject alternative names may match by its common name.
// ForHost adds no verification if config.InsecureSkipVerify is set, and returns nil if config is nil.
func ForHost(config *tls.Config, host string) *tls.Config {
	if config == nil {
		return nil
	}
	c := config.Clone()
	if c.ServerName == "" {
		c.ServerName = host
	}
	if c.InsecureSkipVerify {
		return c
	}
	name, trusted := c.ServerName, &trust{pool: c.RootCAs}
	c.InsecureSkipVerify = true //nolint:gosec // VerifyConnection, below, replaces the standard checks
	c.VerifyConnection = func(state tls.ConnectionState) error {
		sent := state.PeerCertificates
		chains, err := trusted.verify(sent, x509.ExtKeyUsageServerAuth, time.Now())
		if err != nil {
			return err
		}
		// x509 checks a CA's name constraints against alternative names only, so accept the common name only from a
		// chain without such constraints.
		err = sent[0].VerifyHostname(name)
		if err == nil || CommonNameMatches(sent[0], name) && slices.ContainsFunc(chains, allowsAnyName) {
			return nil
		}
		return &tls.CertificateVerificationError{UnverifiedCertificates: sent, Err: err}
	}
	return c
}

// DialFunc opens a connection.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// DialTLS returns a function for http.Transport.DialTLSContext that verifies each host as ForHost does, including the
// target of a redirect. The transport does not use it for a host behind a proxy. DialTLS returns nil if config is nil.
func DialTLS(config *tls.Config, dial DialFunc, timeout time.Duration) DialFunc {
	if config == nil {
		return nil
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		host, _, _ := net.SplitHostPort(address) // cannot fail, because dial has accepted the address
		secured := tls.Client(conn, ForHost(config, host))
		if err := secured.HandshakeContext(ctx); err != nil {
			_ = conn.Close()
			return nil, err
		}
		return secured, nil
	}
}

// CommonNameMatches reports whether c has no DNS subject alternative names and its common name matches host. An IP
// address never matches.
func CommonNameMatches(c *x509.Certificate, host string) bool {
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil || len(c.DNSNames) > 0 {
		return false
	}
	named := x509.Certificate{DNSNames: []string{c.Subject.CommonName}}
	return named.VerifyHostname(host) == nil
}

func allowsAnyName(chain []*x509.Certificate) bool {
	return !slices.ContainsFunc(chain, func(c *x509.Certificate) bool {
		return len(c.PermittedDNSDomains)+len(c.ExcludedDNSDomains) > 0
	})
}
