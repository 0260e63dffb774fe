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
)

var (
	errFormat = errors.New("the content is not PEM, PKCS12 or JKS")
	errJCEKS  = errors.New("JCEKS is not supported: convert it with `keytool -importkeystore -srckeystore OLD " +
		"-srcstoretype JCEKS -destkeystore NEW -deststoretype PKCS12`")
	errStorePassword = errors.New("the store's password is wrong or missing")
	errKeyPassword   = errors.New("the private key is encrypted, and ssl.key.password does not decrypt it")
)

// entries is the content of a JKS or PKCS12 file. Certificates are DER.
type entries struct {
	keys    []keyEntry
	trusted [][]byte // Java's trusted certificate entries
	// Number of certificates in a PKCS12 file that are neither marked as trusted nor a key's own certificate.
	unmarked int
}

type keyEntry struct {
	alias   string
	decrypt func(password string) (pkcs8 []byte, err error)
	own     []byte   // the key's certificate; nil if the store does not name one
	others  [][]byte // candidates for the issuers in the key's certificate chain
}

// isDER reports whether data starts with an ASN.1 SEQUENCE tag, as PKCS12 files and DER certificates and keys do.
func isDER(data []byte) bool { return len(data) > 0 && data[0] == 0x30 }

func readEntries(data []byte, password string) (entries, error) {
	switch {
	case isJKS(data):
		return readJKS(data, password)
	case isDER(data):
		return readPKCS12(data, password)
	case bytes.HasPrefix(data, []byte("\xce\xce\xce\xce")):
		return entries{}, errJCEKS
	}
	return entries{}, errFormat
}

// Certificates reads the certificates of a key store, trust store or certificate file. It returns at least one. For a
// key store, the key's own certificate is first.
func Certificates(data []byte, password string) ([]*x509.Certificate, error) {
	own, err := decodeIdentity(data, password, "")
	if err != nil {
		trusted, _, err := decodeTrusted(data, password)
		return trusted, err
	}
	chain, _, err := parseCertificates(own.Certificate)
	return chain, err
}

// decodeIdentity returns the private key and certificate chain of a PEM, PKCS12 or JKS key store. keyPassword defaults
// to password.
func decodeIdentity(data []byte, password, keyPassword string) (_ *tls.Certificate, err error) {
	var (
		key   any
		chain [][]byte
	)
	keyPassword = cmp.Or(keyPassword, password)
	if isJKS(data) || !isPEM(data) {
		key, chain, err = firstKey(data, password, keyPassword)
	} else if key, err = pemKey(data, keyPassword); err == nil {
		chain, err = pemCertificates(data)
	}
	if err != nil {
		return nil, err
	}
	certificates, _, err := parseCertificates(chain)
	if err != nil {
		return nil, err
	}
	return identity(key, certificates)
}

// firstKey returns the key with the alphabetically first alias in a JKS or PKCS12 file, and the candidates for its
// certificate chain.
func firstKey(data []byte, password, keyPassword string) (key any, chain [][]byte, err error) {
	store, err := readEntries(data, password)
	if err != nil {
		return nil, nil, err
	}
	if len(store.keys) == 0 {
		return nil, nil, errors.New("there is no private key: check that this is not the trust store")
	}
	first := slices.MinFunc(store.keys, func(a, b keyEntry) int { return cmp.Compare(a.alias, b.alias) })
	chain = first.others
	if first.own != nil {
		chain = append([][]byte{first.own}, chain...)
	}
	der, err := first.decrypt(keyPassword)
	if errors.Is(err, errKeyPassword) && keyPassword != password {
		der, err = first.decrypt(password) // keytool ignores -keypass for PKCS12
	}
	if errors.Is(err, errKeyPassword) {
		err = fmt.Errorf("%w (ssl.keystore.password was also tried)", err)
	}
	if err == nil {
		key, err = parseKey(der)
	}
	return key, chain, err
}

func parseKey(pkcs8 []byte) (any, error) {
	key, err := x509.ParsePKCS8PrivateKey(pkcs8)
	if err != nil {
		return nil, fmt.Errorf("the key must be RSA, EC or Ed25519 (keytool -keyalg): %w", err)
	}
	return key, nil
}

// identity builds a tls.Certificate from a private key. It finds the key's certificate and that certificate's issuers
// among others, and orders them leaf first.
func identity(key any, others []*x509.Certificate) (*tls.Certificate, error) {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil, errors.New("the key must be RSA, EC or Ed25519")
	}
	public, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	own := slices.IndexFunc(others, func(c *x509.Certificate) bool { return ok && public.Equal(c.PublicKey) })
	if own < 0 {
		return nil, errors.New("the private key does not match the certificate")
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

// decodeTrusted returns the trusted certificates of a trust store, and warnings about the certificates that it ignores.
func decodeTrusted(data []byte, password string) (trusted []*x509.Certificate, warnings []string, err error) {
	var (
		encoded  [][]byte
		unmarked int
	)
	if !isJKS(data) && isPEM(data) {
		encoded, err = pemCertificates(data)
	} else if encoded = splitCertificates(data); encoded == nil {
		encoded, unmarked, err = trustedEntries(data, password)
	}
	if err != nil {
		return nil, nil, err
	}
	const advice = `without Java's attribute "trusted", which OpenSSL does not set. Add CAs with ` +
		"`keytool -importcert`, or give them as a PEM file"
	switch {
	case len(encoded) == 0 && unmarked > 0:
		return nil, nil, errors.New("there are only certificates " + advice)
	case len(encoded) == 0:
		return nil, nil, errors.New("there is no certificate")
	}
	trusted, warnings, err = parseCertificates(encoded)
	if unmarked > 0 {
		warnings = append(warnings, "as in Kafka, certificates are not trusted "+advice)
	}
	return trusted, warnings, err
}

// trustedEntries returns the certificates that Java trusts in a JKS or PKCS12 file: the trusted certificate entries,
// and each key's own certificate without the rest of its chain. unmarked counts the remaining certificates of a PKCS12
// file.
func trustedEntries(data []byte, password string) (trusted [][]byte, unmarked int, err error) {
	store, err := readEntries(data, password)
	for _, key := range store.keys {
		if key.own != nil {
			trusted = append(trusted, key.own)
		}
	}
	return append(trusted, store.trusted...), store.unmarked, err
}
