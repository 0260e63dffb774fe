package keystore

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"os"
)

// Source returns the value of one of Kafka's ssl.* settings, or "" if it is unset. A value that comes from a file is
// reread on every call.
type Source func(key string) (string, error)

// reading reads several values from a Source, and keeps the first error.
type reading struct {
	source Source
	err    error
}

func (r *reading) get(key string) string {
	value, err := r.source(key)
	r.fail(key, err)
	return value
}

func (r *reading) fail(key string, err error) {
	if r.err == nil && err != nil {
		r.err = fmt.Errorf("%s: %w", key, err)
	}
}

// content is a key store or a trust store that has been read and not yet decoded.
type content struct {
	origin                string // names the store in errors; "" if no store is configured
	data                  []byte
	password, keyPassword string
}

// fingerprint is a hash of a store's data and passwords, by which Reload detects changes. Modification times would be
// unreliable when a symbolic link is swapped.
type fingerprint [sha256.Size]byte

func (c content) fingerprint() fingerprint {
	return sha256.Sum256(fmt.Appendf(nil, "%q%q%s", c.password, c.keyPassword, c.data))
}

func (s Source) keyStore() (content, error) {
	r := reading{source: s}
	c := r.content("ssl.keystore", "ssl.keystore.key and ssl.keystore.certificate.chain",
		r.get("ssl.keystore.key")+r.get("ssl.keystore.certificate.chain"))
	c.keyPassword = r.get("ssl.key.password")
	return c, r.err
}

func (s Source) trustStore() (content, error) {
	r := reading{source: s}
	c := r.content("ssl.truststore", "ssl.truststore.certificates", r.get("ssl.truststore.certificates"))
	return c, r.err
}

// content reads a store from its file, or from the inline text in the settings.
func (r *reading) content(store, textOrigin, text string) content {
	c, key := content{password: r.get(store + ".password")}, store+".location"
	switch location := r.get(key); {
	case location != "" && text != "":
		r.fail(key, fmt.Errorf("set either this or %s", textOrigin))
	case location != "":
		data, err := readFile(location)
		r.fail(key, err)
		c.origin, c.data = key+" "+location, data
	case text != "":
		c.origin, c.data = textOrigin, []byte(text)
	}
	return c
}

// maxStoreBytes limits the size of a key store or trust store file. It is many times the size of all public CA
// certificates.
const maxStoreBytes = 8 << 20

func readFile(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxStoreBytes+1))
	if len(data) > maxStoreBytes {
		return nil, fmt.Errorf("%s is larger than %d bytes, too large for a key store or trust store", name, maxStoreBytes)
	}
	return data, err
}

// identity decodes the key store. It returns nil if there is none.
func (c content) identity() (*tls.Certificate, error) {
	if c.origin == "" {
		return nil, nil
	}
	own, err := decodeIdentity(c.data, c.password, c.keyPassword)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.origin, err)
	}
	return own, nil
}

// trust decodes the trust store. It returns nil if there is none.
func (c content) trust() (*trust, error) {
	if c.origin == "" {
		return nil, nil
	}
	certificates, warnings, err := decodeTrusted(c.data, c.password)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.origin, err)
	}
	t := &trust{pool: x509.NewCertPool(), roots: map[string]bool{}}
	for _, warning := range warnings {
		t.warnings = append(t.warnings, c.origin+": "+warning)
	}
	for _, certificate := range certificates {
		t.pool.AddCert(certificate)
		t.roots[string(certificate.Raw)] = true
	}
	return t, nil
}
