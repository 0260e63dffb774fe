package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"time"
)

// trust is what a trust store holds. Nil stands for the CAs of the machine.
type trust struct {
	pool  *x509.CertPool
	roots map[string]bool // the same, by their bytes

	warnings []string // about certificates of the store that are not among them
}

func (t *trust) certPool() *x509.CertPool {
	if t == nil {
		return nil
	}
	return t.pool
}

// verify checks the certificates that the other end has sent, but not the name of a host.
func (t *trust) verify(sent []*x509.Certificate, usage x509.ExtKeyUsage, at time.Time) ([][]*x509.Certificate, error) {
	options := x509.VerifyOptions{
		Roots: t.certPool(), Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: at,
	}
	for _, intermediate := range sent[1:] {
		options.Intermediates.AddCert(intermediate)
	}
	chains, err := sent[0].Verify(options)
	if err != nil {
		return nil, &tls.CertificateVerificationError{UnverifiedCertificates: sent, Err: err}
	}
	return chains, nil
}

// stillHolds reports whether a CA vouches for the other end of an open connection. That its certificate has expired
// since the handshake does not count.
func (t *trust) stillHolds(state tls.ConnectionState) error {
	if t == nil || len(state.PeerCertificates) == 0 {
		return nil
	}
	for _, chain := range state.VerifiedChains {
		if t.roots[string(chain[len(chain)-1].Raw)] {
			return nil
		}
	}
	at := time.Now()
	if end := state.PeerCertificates[0].NotAfter; end.Before(at) {
		at = end
	}
	_, err := t.verify(state.PeerCertificates, x509.ExtKeyUsageAny, at) // the CA may have a new certificate for its key
	return err
}
