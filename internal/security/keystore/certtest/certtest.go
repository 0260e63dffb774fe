package certtest

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"time"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"
)

// Identity is a key with its certificate.
type Identity struct {
	Key         *ecdsa.PrivateKey
	Certificate *x509.Certificate
}

// CA is a certificate authority for tests. Its PEM, PKCS12 and JKS methods return trust stores.
type CA Identity

// NewCA makes a CA with the subject CN=name.
func NewCA(name string) *CA {
	c, key := Template(name), newKey()
	c.IsCA, c.KeyUsage, c.ExtKeyUsage = true, x509.KeyUsageCertSign, nil
	return &CA{key, must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, c, c, key.Public(), key))))}
}

// Template returns the certificate that Issue signs. It has CN=name, and is valid for a client and for a server on
// hosts, which are DNS names or IP addresses.
func Template(name string, hosts ...string) *x509.Certificate {
	c := &x509.Certificate{
		Subject:   pkix.Name{CommonName: name},
		NotBefore: time.Date(1999, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC),
		KeyUsage: x509.KeyUsageDigitalSignature, BasicConstraintsValid: true,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, host := range hosts {
		if address := net.ParseIP(host); address != nil {
			c.IPAddresses = append(c.IPAddresses, address)
		} else {
			c.DNSNames = append(c.DNSNames, host)
		}
	}
	return c
}

// Issue returns a new identity whose certificate is Template(name, hosts...), signed by the CA.
func (ca *CA) Issue(name string, hosts ...string) *Identity { return ca.Sign(Template(name, hosts...)) }

// Sign generates a key, and returns it with a certificate that the CA signs from template.
func (ca *CA) Sign(template *x509.Certificate) *Identity {
	key := newKey()
	der := must(x509.CreateCertificate(rand.Reader, template, ca.Certificate, key.Public(), ca.Key))
	return &Identity{key, must(x509.ParseCertificate(der))}
}

// PEM returns the CA's certificate in PEM form.
func (ca *CA) PEM() []byte { return (*Identity)(ca).CertPEM() }

// Pool returns a pool with the CA's certificate.
func (ca *CA) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(ca.Certificate)
	return pool
}

// PKCS12 returns a trust store with the CA's certificate.
func (ca *CA) PKCS12(password string) []byte {
	return must(pkcs12.Modern2023.EncodeTrustStore([]*x509.Certificate{ca.Certificate}, password))
}

// JKS returns a trust store with the CA's certificate.
func (ca *CA) JKS(password string) []byte {
	store := jks.New()
	check(store.SetTrustedCertificateEntry("ca", jks.TrustedCertificateEntry{
		CreationTime: ca.Certificate.NotBefore, Certificate: jks.Certificate{Type: "X.509", Content: ca.Certificate.Raw},
	}))
	return encodeJKS(store, password)
}

// CertPEM returns the certificate in PEM form.
func (id *Identity) CertPEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: id.Certificate.Raw})
}

// KeyPEM returns the private key as PEM-encoded PKCS#8.
func (id *Identity) KeyPEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(id.Key))})
}

// PEM returns a PEM key store: the private key followed by the certificate.
func (id *Identity) PEM() []byte { return append(id.KeyPEM(), id.CertPEM()...) }

// PKCS12 returns the identity as a key store.
func (id *Identity) PKCS12(password string) []byte {
	return must(pkcs12.Modern2023.Encode(id.Key, id.Certificate, nil, password))
}

// JKS returns the identity as a key store.
func (id *Identity) JKS(password, keyPassword string) []byte {
	store := jks.New()
	check(store.SetPrivateKeyEntry("key", jks.PrivateKeyEntry{
		CreationTime: id.Certificate.NotBefore, PrivateKey: must(x509.MarshalPKCS8PrivateKey(id.Key)),
		CertificateChain: []jks.Certificate{{Type: "X.509", Content: id.Certificate.Raw}},
	}, []byte(keyPassword)))
	return encodeJKS(store, password)
}

// TLS returns the identity as a tls.Certificate.
func (id *Identity) TLS() tls.Certificate {
	return tls.Certificate{Certificate: [][]byte{id.Certificate.Raw}, PrivateKey: id.Key, Leaf: id.Certificate}
}

// Write atomically creates or replaces a file in dir, and returns its path.
func Write(dir, name string, data []byte) string {
	path := filepath.Join(dir, name)
	check(os.WriteFile(path+".new", data, 0o600))
	check(os.Rename(path+".new", path))
	return path
}

func newKey() *ecdsa.PrivateKey { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

func encodeJKS(store jks.KeyStore, password string) []byte {
	var encoded bytes.Buffer
	check(store.Store(&encoded, []byte(password)))
	return encoded.Bytes()
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
