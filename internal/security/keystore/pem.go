package keystore

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

const (
	pemDashes = "-----"
	pemBegin  = pemDashes + "BEGIN "
)

// block is one BEGIN/END section of a PEM text.
type block struct{ kind, body string }

// blocks splits a PEM text into blocks. Unlike encoding/pem, it does not require line breaks, which are lost in a
// properties file. It fails on a block without an END line, so that a truncated trust store is not accepted.
func blocks(data []byte) ([]block, error) {
	var found []block
	for _, part := range strings.Split(string(data), pemBegin)[1:] {
		kind, rest, _ := strings.Cut(part, pemDashes)
		body, _, whole := strings.Cut(rest, pemDashes+"END "+kind+pemDashes)
		if !whole {
			return nil, fmt.Errorf("PEM block %d has no END line: the text is truncated", len(found)+1)
		}
		found = append(found, block{kind, body})
	}
	return found, nil
}

func isPEM(data []byte) bool { return bytes.Contains(data, []byte(pemBegin)) }

// text returns the body without white space. It also removes each literal backslash-n sequence, which environment
// variables often contain in place of a line break.
func (b block) text() string {
	return strings.Join(strings.Fields(strings.ReplaceAll(b.body, `\n`, "")), "")
}

func decodeBase64(text string) ([]byte, error) {
	der, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, fmt.Errorf("a PEM block is corrupt: %w", err)
	}
	return der, nil
}

func pemCertificates(data []byte) (certificates [][]byte, err error) {
	all, err := blocks(data)
	if err != nil {
		return nil, err
	}
	for _, b := range all {
		if b.kind != "CERTIFICATE" {
			continue
		}
		der, err := decodeBase64(b.text())
		if err != nil {
			return nil, err
		}
		certificates = append(certificates, der)
	}
	if len(certificates) == 0 {
		return nil, errors.New("there is no BEGIN CERTIFICATE block")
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
		der, err := b.decryptedKey(password)
		switch {
		case err != nil:
			return nil, err
		case b.kind == "RSA PRIVATE KEY":
			return x509.ParsePKCS1PrivateKey(der)
		case b.kind == "EC PRIVATE KEY":
			return x509.ParseECPrivateKey(der)
		}
		return parseKey(der)
	}
	return nil, errors.New("there is no private key: put key and certificates into one file, or set " +
		"ssl.keystore.key and ssl.keystore.certificate.chain")
}

// decryptedKey returns the DER of a private key block, decrypting it if necessary. It supports PKCS8 encryption and
// OpenSSL's traditional PEM encryption.
func (b block) decryptedKey(password string) ([]byte, error) {
	text, traditional := strings.CutPrefix(b.text(), "Proc-Type:4,ENCRYPTED")
	if !traditional {
		der, err := decodeBase64(text)
		if err == nil && b.kind == "ENCRYPTED PRIVATE KEY" {
			return decryptKey(der, password)
		}
		return der, err
	}
	// The line breaks are gone, so the length of the initialization vector must be inferred from the cipher's name.
	parts := regexp.MustCompile(`^DEK-Info:(DES(?:-EDE3)?-CBC,\w{16}|AES-(?:128|192|256)-CBC,\w{32})(.*)`).
		FindStringSubmatch(text)
	if parts == nil {
		return nil, errors.New("the private key is not encrypted with AES-CBC or DES: convert it with " +
			"`openssl pkcs8 -topk8 -v2 aes-256-cbc -in OLD -out NEW`")
	}
	encrypted, err := decodeBase64(parts[2])
	if err != nil {
		return nil, err
	}
	//nolint:staticcheck // it is deprecated for padding oracles, and this is a local file
	der, err := x509.DecryptPEMBlock(&pem.Block{Headers: map[string]string{"DEK-Info": parts[1]}, Bytes: encrypted},
		[]byte(password))
	if err != nil || !isDER(der) || unmarshalBER(der, new(asn1.RawValue)) != nil {
		return nil, errKeyPassword
	}
	return der, nil
}
