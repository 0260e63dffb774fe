package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// ForHost copies a client's configuration for a connection to a host, or to its ServerName if it has one. As in Java
// and OpenSSL, the common name of a certificate without alternative DNS names may name the host. Nil stays nil.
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
	c.InsecureSkipVerify = true // the next line makes the same checks
	c.VerifyConnection = func(state tls.ConnectionState) error {
		sent := state.PeerCertificates
		chains, err := trusted.verify(sent, x509.ExtKeyUsageServerAuth, time.Now())
		if err != nil {
			return err
		}
		// Verify applies a CA's name constraints to alternative names only.
		err = sent[0].VerifyHostname(name)
		if err == nil || CommonNameMatches(sent[0], name) && slices.ContainsFunc(chains, allowsAnyName) {
			return nil
		}
		return &tls.CertificateVerificationError{UnverifiedCertificates: sent, Err: err}
	}
	return c
}

// CommonNameMatches tells whether a certificate without alternative DNS names has a host as its common name. An IP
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
