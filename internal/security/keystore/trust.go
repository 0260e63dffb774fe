package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"time"
)

// trust is the content of a trust store. Nil means the system CAs.
type trust struct {
	pool  *x509.CertPool
	roots map[string]bool // the certificates of pool, keyed by their DER

	warnings []string // warnings about ignored certificates
}

func (t *trust) certPool() *x509.CertPool {
	if t == nil {
		return nil
	}
	return t.pool
}

// verify validates the certificate chain that a peer sent, as of the time at. It does not check the host name.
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

// stillHolds returns an error if the peer of an open connection is no longer trusted. A peer certificate that has
// expired since the handshake is still accepted.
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
	// verify again, because the CA's certificate may have been reissued with the same key.
	_, err := t.verify(state.PeerCertificates, x509.ExtKeyUsageAny, at)
	return err
}
