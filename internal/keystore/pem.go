package keystore

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
)

const (
	pemDashes = "-----"
	pemBegin  = pemDashes + "BEGIN "
)

// block is a part of a PEM text.
type block struct{ kind, body string }

// blocks splits a PEM text. Unlike encoding/pem it needs no line breaks, which a properties file drops, and it does not
// pass over what is damaged: half of a trust store must not count as all of it.
func blocks(data []byte) ([]block, error) {
	var found []block
	for _, part := range strings.Split(string(data), pemBegin)[1:] {
		kind, rest, _ := strings.Cut(part, pemDashes)
		body, _, whole := strings.Cut(rest, pemDashes+"END "+kind+pemDashes)
		if !whole {
			return nil, fmt.Errorf("PEM block %d has no END line: the text is cut off", len(found)+1)
		}
		found = append(found, block{kind, body})
	}
	return found, nil
}

func isPEM(data []byte) bool { return bytes.Contains(data, []byte(pemBegin)) }

func (b block) bytes() ([]byte, error) {
	if strings.Contains(b.body, "Proc-Type:") {
		return nil, errOldEncryption
	}
	// A variable of the environment often has the two letters where a line break is meant.
	der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(strings.ReplaceAll(b.body, `\n`, "")), ""))
	if err != nil {
		return nil, fmt.Errorf("a PEM block is damaged: %w", err)
	}
	return der, nil
}

func pemCertificates(data []byte) ([]*x509.Certificate, error) {
	all, err := blocks(data)
	if err != nil {
		return nil, err
	}
	var certificates []*x509.Certificate
	for _, b := range all {
		if b.kind != "CERTIFICATE" {
			continue
		}
		der, err := b.bytes()
		if err != nil {
			return nil, err
		}
		certificate, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", len(certificates)+1, err)
		}
		certificates = append(certificates, certificate)
	}
	if len(certificates) == 0 {
		return nil, errors.New("there is no block BEGIN CERTIFICATE")
	}
	return certificates, nil
}

func pemKey(data []byte, password string) (any, error) {
	all, err := blocks(data)
	if err != nil {
		return nil, err
	}
	for _, b := range all {
		if !strings.HasSuffix(b.kind, "PRIVATE KEY") {
			continue
		}
		der, err := b.bytes()
		switch {
		case err != nil:
			return nil, err
		case b.kind == "ENCRYPTED PRIVATE KEY":
			return decryptKey(der, password)
		case b.kind == "RSA PRIVATE KEY":
			return x509.ParsePKCS1PrivateKey(der)
		case b.kind == "EC PRIVATE KEY":
			return x509.ParseECPrivateKey(der)
		}
		return x509.ParsePKCS8PrivateKey(der)
	}
	return nil, errors.New("there is no private key: put key and certificates into one file, or set " +
		"ssl.keystore.key and ssl.keystore.certificate.chain")
}
