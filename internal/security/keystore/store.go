package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Store holds the TLS state of one listener or client: its key, trusted CAs, protocol settings and principal mapping
// rules.
type Store struct {
	source     Source
	policy     policy
	current    atomic.Pointer[loaded]
	handshakes handshakeSlots

	mu   sync.Mutex // guards open; no other lock is acquired while it is held
	open map[*tls.Conn]watched
}

// loaded holds the last valid key store and trust store, and the TLS configurations built from them. It is immutable
// once stored in Store.current.
type loaded struct {
	own                  *tls.Certificate
	trusted              *trust
	ownFrom, trustedFrom fingerprint
	server, client       *tls.Config
}

// watched is an open connection whose peer certificate was verified.
type watched struct {
	state tls.ConnectionState
	cut   func(reason error)
}

// Open returns a Store for the ssl.* settings in source, and loads the key store and trust store that they name.
func Open(source Source) (*Store, error) {
	p, err := source.policy()
	if err != nil {
		return nil, err
	}
	s := &Store{source: source, policy: p, handshakes: newHandshakeSlots(), open: map[*tls.Conn]watched{}}
	s.current.Store(&loaded{})
	if _, err := s.Reload(); err != nil {
		return nil, err
	}
	return s, nil
}

// ClientConfig builds a client's TLS configuration from Kafka's ssl.* settings. The caller sets ServerName. An empty
// value means the default, except that an empty ssl.endpoint.identification.algorithm disables host name verification.
func ClientConfig(get func(key string) string) (*tls.Config, error) {
	s, err := Open(func(key string) (string, error) { return get(key), nil })
	if err != nil {
		return nil, err
	}
	return s.Client(), nil
}

// Client returns the current TLS configuration for outgoing connections. Its ServerName is not set.
func (s *Store) Client() *tls.Config { return s.current.Load().client }

// Warnings returns messages about the setting values and trust store certificates that are ignored.
func (s *Store) Warnings() []string {
	if trusted := s.current.Load().trusted; trusted != nil {
		return slices.Concat(s.policy.warnings, trusted.warnings)
	}
	return s.policy.warnings
}

// CheckServer returns an error if the store cannot be used to accept connections.
func (s *Store) CheckServer() error {
	switch l := s.current.Load(); {
	case l.own == nil:
		return errors.New("there is no key: set ssl.keystore.location to a PEM, PKCS12 or JKS file with key and certificate")
	case s.policy.clientAuth != tls.NoClientCert && l.trusted == nil:
		return errors.New("ssl.client.auth requires a trust store, or a certificate from any public CA would be accepted: " +
			"set ssl.truststore.location to a file with your clients' CAs")
	}
	return nil
}

// Certificate returns the certificate of the store's key, or nil if there is no key.
func (s *Store) Certificate() *x509.Certificate {
	if own := s.current.Load().own; own != nil {
		return own.Leaf
	}
	return nil
}

// OffersMoreSuites reports whether ssl.cipher.suites lists some of the TLS 1.3 suites but not all, while TLS 1.3 is
// enabled. Go offers the omitted suites anyway.
func (s *Store) OffersMoreSuites() bool { return s.policy.someOf13 }

// RequiresClientCertificate reports whether ssl.client.auth is required.
func (s *Store) RequiresClientCertificate() bool {
	return s.policy.clientAuth == tls.RequireAndVerifyClientCert
}

// Principal derives a client's principal from its certificate and the mapping rules. A client without a certificate is
// User:ANONYMOUS.
func (s *Store) Principal(state tls.ConnectionState) (string, error) {
	if len(state.PeerCertificates) == 0 {
		return "User:ANONYMOUS", nil
	}
	name, err := s.policy.rules.Apply(Subject(state.PeerCertificates[0]))
	if err != nil {
		return "", err
	}
	return "User:" + name, nil
}

// TrustsClient returns an error if the CA of a connected client is no longer in the trust store.
func (s *Store) TrustsClient(state tls.ConnectionState) error {
	return s.current.Load().trusted.stillHolds(state)
}

// Reload rereads the key store and the trust store. If one is invalid, its previous content stays in use and the other
// is still updated. For each connection whose peer is no longer trusted, it calls the function passed to Watch. Reload
// must not be called concurrently.
func (s *Store) Reload() (changed bool, err error) {
	before := s.current.Load()
	next := *before
	err = errors.Join(next.readOwn(s.source), next.readTrusted(s.source))
	if next == *before {
		return false, err
	}
	next.server, next.client = s.policy.server(next.own, next.trusted), s.policy.client(next.own, next.trusted)
	s.current.Store(&next)
	if next.trusted != before.trusted {
		s.mu.Lock()
		open := maps.Clone(s.open)
		s.mu.Unlock()
		for _, w := range open {
			if err := next.trusted.stillHolds(w.state); err != nil {
				w.cut(explain(err))
			}
		}
	}
	return true, err
}

func (l *loaded) readOwn(source Source) error {
	c, err := source.keyStore()
	if err != nil || c.fingerprint() == l.ownFrom {
		return err
	}
	own, err := c.identity()
	switch {
	case err != nil:
		return err
	case l.own != nil && own == nil:
		return errors.New("the key store is empty")
	case l.own != nil && valid(l.own.Leaf) && !valid(own.Leaf):
		return fmt.Errorf("%s: the new certificate is only valid from %s to %s", c.origin,
			own.Leaf.NotBefore.Format(time.RFC3339), own.Leaf.NotAfter.Format(time.RFC3339))
	}
	l.own, l.ownFrom = own, c.fingerprint()
	return nil
}

func valid(c *x509.Certificate) bool {
	now := time.Now()
	return !now.Before(c.NotBefore) && !now.After(c.NotAfter)
}

func (l *loaded) readTrusted(source Source) error {
	c, err := source.trustStore()
	if err != nil || c.fingerprint() == l.trustedFrom {
		return err
	}
	trusted, err := c.trust()
	switch {
	case err != nil:
		return err
	case l.trusted != nil && trusted == nil: // do not fall back to the system CAs
		return errors.New("the trust store is empty")
	}
	l.trusted, l.trustedFrom = trusted, c.fingerprint()
	return nil
}

// Watch calls cut if the peer's CA is removed from the trust store before Forget is called. cut must not block.
func (s *Store) Watch(conn *tls.Conn, cut func(reason error)) {
	state := conn.ConnectionState()
	if len(state.PeerCertificates) == 0 {
		return
	}
	s.mu.Lock()
	s.open[conn] = watched{state, cut}
	s.mu.Unlock()
	if err := s.current.Load().trusted.stillHolds(state); err != nil { // the CA was removed during the handshake
		cut(explain(err))
	}
}

// Forget stops watching a connection that was passed to Watch.
func (s *Store) Forget(conn *tls.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, conn)
}
