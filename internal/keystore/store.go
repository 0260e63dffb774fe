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

// Store is the key, the trusted CAs and the rules of one listener.
type Store struct {
	source     Source
	policy     policy
	current    atomic.Pointer[loaded]
	handshakes places

	mu   sync.Mutex // guards the field below; a leaf
	open map[*tls.Conn]watched
}

// loaded is what the files held when they were good last. It never changes.
type loaded struct {
	own                  *tls.Certificate
	trusted              *trust
	ownFrom, trustedFrom fingerprint
	server, client       *tls.Config
}

// watched is an open connection that a CA has vouched for.
type watched struct {
	state tls.ConnectionState
	cut   func(reason error)
}

// Open reads the settings and the files that they name.
func Open(source Source) (*Store, error) {
	p, err := source.policy()
	if err != nil {
		return nil, err
	}
	s := &Store{source: source, policy: p, handshakes: newPlaces(), open: map[*tls.Conn]watched{}}
	s.current.Store(&loaded{})
	if _, err := s.Reload(); err != nil {
		return nil, err
	}
	return s, nil
}

// ClientConfig is the TLS of a client with Kafka's ssl.* settings; ServerName is left to the caller. An empty value is
// the default, but an empty ssl.endpoint.identification.algorithm leaves the name of the host unchecked.
func ClientConfig(get func(key string) string) (*tls.Config, error) {
	s, err := Open(func(key string) (string, error) { return get(key), nil })
	if err != nil {
		return nil, err
	}
	return s.Client(), nil
}

// Client is the TLS configuration for outgoing connections, without ServerName.
func (s *Store) Client() *tls.Config { return s.current.Load().client }

// Warnings name the values of settings, and the certificates of the trust store, that are ignored.
func (s *Store) Warnings() []string {
	if trusted := s.current.Load().trusted; trusted != nil {
		return slices.Concat(s.policy.warnings, trusted.warnings)
	}
	return s.policy.warnings
}

// CheckServer tells why the store cannot take connections.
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

// Certificate is that of the store's key; nil without one.
func (s *Store) Certificate() *x509.Certificate {
	if own := s.current.Load().own; own != nil {
		return own.Leaf
	}
	return nil
}

// OffersMoreSuites reports whether ssl.cipher.suites leaves out a suite of TLS 1.3, which is offered all the same.
func (s *Store) OffersMoreSuites() bool { return s.policy.someOf13 }

// RequiresClientCertificate reports whether ssl.client.auth is required.
func (s *Store) RequiresClientCertificate() bool {
	return s.policy.clientAuth == tls.RequireAndVerifyClientCert
}

// Principal is who a client is by its certificate and the mapping rules.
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

// TrustsClient reports whether the CA of a client that has shaken hands is still in the trust store.
func (s *Store) TrustsClient(state tls.ConnectionState) error {
	return s.current.Load().trusted.stillHolds(state)
}

// Reload reads key store and trust store again. One that is bad stays as it was and does not hold up the other. It is
// called by one goroutine at a time.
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
	case l.trusted != nil && trusted == nil: // the CAs of the machine must not take its place
		return errors.New("the trust store is empty")
	}
	l.trusted, l.trustedFrom = trusted, c.fingerprint()
	return nil
}

// Watch has cut called if the CA of the other end leaves the trust store before Forget. cut must not wait.
func (s *Store) Watch(conn *tls.Conn, cut func(reason error)) {
	state := conn.ConnectionState()
	if len(state.PeerCertificates) == 0 {
		return
	}
	s.mu.Lock()
	s.open[conn] = watched{state, cut}
	s.mu.Unlock()
	if err := s.current.Load().trusted.stillHolds(state); err != nil { // it has left during the handshake
		cut(explain(err))
	}
}

// Forget ends Watch.
func (s *Store) Forget(conn *tls.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, conn)
}
