package keystore

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"strings"
)

// certificateStart holds the leading ASN.1 fields of an X.509 certificate, up to the subject.
type certificateStart struct {
	Signed struct {
		Version                              int `asn1:"optional,explicit,tag:0"`
		Serial                               asn1.RawValue
		Algorithm, Issuer, Validity, Subject asn1.RawValue
	}
}

// splitCertificates splits concatenated DER certificates. It returns nil if data contains anything else.
func splitCertificates(data []byte) (encoded [][]byte) {
	for len(data) > 0 {
		rest, err := asn1.Unmarshal(data, new(certificateStart))
		if err != nil {
			return nil
		}
		encoded, data = append(encoded, data[:len(data)-len(rest)]), rest
	}
	return encoded
}

// parseCertificates parses DER certificates, and fails for a corrupt one. It skips, with a warning, a certificate whose
// elliptic curve Go does not support, but fails if that leaves no certificate.
func parseCertificates(encoded [][]byte) (parsed []*x509.Certificate, warnings []string, err error) {
	for i, der := range encoded {
		certificate, err := parseCertificate(der)
		switch {
		case err == nil:
			parsed = append(parsed, certificate)
		case strings.Contains(err.Error(), "unsupported elliptic curve"), strings.Contains(err.Error(), "ECDSA parameters"):
			var start certificateStart
			_, _ = asn1.Unmarshal(der, &start) // only to name the subject in the warning
			warnings = append(warnings, fmt.Sprintf("the certificate of %s cannot be used, because its elliptic curve is "+
				"not P-256, P-384 or P-521", distinguishedName(start.Signed.Subject.FullBytes)))
		default:
			return nil, nil, fmt.Errorf("certificate %d: %w", i+1, err)
		}
	}
	if len(parsed) == 0 && len(warnings) > 0 {
		return nil, nil, errors.New(warnings[0])
	}
	return parsed, warnings, nil
}

// parseCertificate is like x509.ParseCertificate, but accepts a negative serial number regardless of GODEBUG, as Java
// and OpenSSL do.
func parseCertificate(der []byte) (*x509.Certificate, error) {
	der = bytes.Clone(der)
	var start certificateStart
	_, err := asn1.Unmarshal(der, &start)
	serial := start.Signed.Serial
	if err != nil || len(serial.Bytes) == 0 || serial.Bytes[0] < 0x80 {
		return x509.ParseCertificate(der)
	}
	// Make the serial number positive while parsing. serial.Bytes and the certificate's raw fields both alias der, so
	// restoring the byte afterwards also restores the signed data.
	first := serial.Bytes[0]
	serial.Bytes[0] = 1
	certificate, err := x509.ParseCertificate(der)
	serial.Bytes[0] = first
	if err == nil {
		_, err = asn1.Unmarshal(serial.FullBytes, &certificate.SerialNumber)
	}
	return certificate, err
}
