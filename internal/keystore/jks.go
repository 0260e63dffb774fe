package keystore

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
)

func isJKS(data []byte) bool { return bytes.HasPrefix(data, []byte("\xfe\xed\xfe\xed")) }

// openJKS reads a store. Without a password its checksum is not looked at, as in Java.
func openJKS(data []byte, password string) (jks.KeyStore, error) {
	store := jks.New(jks.WithOrderedAliases(), jks.WithCaseExactAliases())
	switch err := store.Load(bytes.NewReader(data), []byte(password)); {
	case err == nil:
	case !strings.Contains(err.Error(), "invalid digest"):
		return store, fmt.Errorf("the JKS file is damaged: %w", err)
	case password != "":
		return store, errStorePassword
	}
	return store, nil
}

// jksKey is the first key by the order of the aliases.
func jksKey(data []byte, password, keyPassword string) (any, []*x509.Certificate, error) {
	store, err := openJKS(data, password)
	if err != nil {
		return nil, nil, err
	}
	aliases := store.Aliases()
	first := slices.IndexFunc(aliases, store.IsPrivateKeyEntry)
	if first < 0 {
		return nil, nil, errors.New("there is no private key: is this the trust store?")
	}
	entry, err := store.GetPrivateKeyEntry(aliases[first], []byte(keyPassword))
	if err != nil {
		return nil, nil, fmt.Errorf("%w (without it, ssl.keystore.password is tried)", errKeyPassword)
	}
	key, err := x509.ParsePKCS8PrivateKey(entry.PrivateKey)
	if err != nil {
		return nil, nil, fmt.Errorf("the key must be RSA, EC or Ed25519 (keytool -keyalg): %w", err)
	}
	chain, err := parseJKSCertificates(entry.CertificateChain)
	return key, chain, err
}

// jksCertificates are those that Java trusts: the first of each key's chain, and those that stand alone.
func jksCertificates(data []byte, password string) ([]*x509.Certificate, error) {
	store, err := openJKS(data, password)
	if err != nil {
		return nil, err
	}
	var own, others []jks.Certificate
	for _, alias := range store.Aliases() {
		if entry, err := store.GetTrustedCertificateEntry(alias); err == nil {
			others = append(others, entry.Certificate)
		} else if chain, _ := store.GetPrivateKeyEntryCertificateChain(alias); len(chain) > 0 {
			own = append(own, chain[0])
		}
	}
	return parseJKSCertificates(append(own, others...))
}

func parseJKSCertificates(entries []jks.Certificate) ([]*x509.Certificate, error) {
	var der []byte
	for _, entry := range entries {
		der = append(der, entry.Content...)
	}
	return x509.ParseCertificates(der)
}
