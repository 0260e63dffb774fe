package keystore

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"software.sslmate.com/src/go-pkcs12"
)

var (
	errFormat        = errors.New("the content is not PEM, PKCS12 or JKS")
	errStorePassword = errors.New("the store's password is wrong or missing")
)

// isDER tells whether data begins as PKCS12 and a bare certificate do: with a sequence of ASN.1.
func isDER(data []byte) bool { return len(data) > 0 && data[0] == 0x30 }

// Certificates reads those of a key store, a trust store or a file of certificates: at least one, a key's own first.
func Certificates(data []byte, password string) ([]*x509.Certificate, error) {
	if own, err := decodeIdentity(data, password, ""); err == nil {
		return x509.ParseCertificates(bytes.Join(own.Certificate, nil))
	}
	return decodeTrusted(data, password)
}

// decodeIdentity reads a key store.
func decodeIdentity(data []byte, password, keyPassword string) (_ *tls.Certificate, err error) {
	var (
		key   any
		chain []*x509.Certificate
	)
	switch keyPassword = cmp.Or(keyPassword, password); {
	case isJKS(data):
		key, chain, err = jksKey(data, password, keyPassword)
	case isPEM(data):
		if key, err = pemKey(data, keyPassword); err == nil {
			chain, err = pemCertificates(data)
		}
	case isDER(data):
		var first *x509.Certificate
		if key, first, chain, err = pkcs12.DecodeChain(data, password); errors.Is(err, pkcs12.ErrIncorrectPassword) {
			err = errStorePassword
		}
		chain = slices.Insert(chain, 0, first)
	default:
		err = errFormat
	}
	if err != nil {
		return nil, err
	}
	return identity(key, chain)
}

// identity finds the certificate of a key and those that vouch for it, in the order in which TLS sends them.
func identity(key any, others []*x509.Certificate) (*tls.Certificate, error) {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil, errors.New("the key must be RSA, EC or Ed25519")
	}
	public, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	own := slices.IndexFunc(others, func(c *x509.Certificate) bool { return ok && public.Equal(c.PublicKey) })
	if own < 0 {
		return nil, errors.New("the private key does not belong to the certificate")
	}
	found := &tls.Certificate{PrivateKey: key, Leaf: others[own]}
	chain := []*x509.Certificate{found.Leaf}
	for i := 0; i < len(chain); i++ {
		found.Certificate = append(found.Certificate, chain[i].Raw)
		for _, other := range others {
			if bytes.Equal(other.RawSubject, chain[i].RawIssuer) && !slices.ContainsFunc(chain, other.Equal) {
				chain = append(chain, other)
			}
		}
	}
	return found, nil
}

// decodeTrusted reads a trust store.
func decodeTrusted(data []byte, password string) (trusted []*x509.Certificate, err error) {
	switch {
	case isJKS(data):
		trusted, err = jksCertificates(data, password)
	case isPEM(data):
		trusted, err = pemCertificates(data)
	case isDER(data):
		if trusted, err = x509.ParseCertificates(data); err != nil {
			trusted, err = pkcs12Trusted(data, password)
		}
	default:
		err = errFormat
	}
	if err == nil && len(trusted) == 0 {
		err = errors.New("there is no certificate")
	}
	return trusted, err
}

func pkcs12Trusted(data []byte, password string) ([]*x509.Certificate, error) {
	trusted, err := pkcs12.DecodeTrustStore(data, password)
	switch {
	case errors.Is(err, pkcs12.ErrIncorrectPassword):
		return nil, errStorePassword
	case err != nil:
		return nil, fmt.Errorf("%w; a PKCS12 trust store has no key, and certificates with Java's mark \"trusted\", "+
			"which OpenSSL does not set: give the certificates of the CAs as a PEM file", err)
	}
	return trusted, nil
}
