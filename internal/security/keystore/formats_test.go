package keystore

import (
	"crypto/tls"
	"encoding/asn1"
	"slices"
	"testing"

	"software.sslmate.com/src/go-pkcs12"

	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

// indefinite encodes DER values as a streaming writer does: with indefinite lengths, and long octet strings in pieces.
func indefinite(der []byte) (ber []byte) {
	for len(der) > 0 {
		var value asn1.RawValue
		der = must(asn1.Unmarshal(der, &value))
		switch first := value.FullBytes[0]; {
		case value.IsCompound:
			ber = slices.Concat(ber, []byte{first, 0x80}, indefinite(value.Bytes), []byte{0, 0})
		case len(value.Bytes) > 100:
			if isDER(value.Bytes) && len(value.Bytes) > 700 { // the safes, not a bag or encrypted data
				value.Bytes = indefinite(value.Bytes)
			}
			ber = append(ber, first|0x20, 0x80)
			for piece := range slices.Chunk(value.Bytes, 100) {
				ber = append(ber, must(asn1.Marshal(piece))...)
			}
			ber = append(ber, 0, 0)
		default:
			ber = append(ber, value.FullBytes...)
		}
	}
	return ber
}

func TestStoresOfOtherLibraries(t *testing.T) {
	id := certtest.NewCA("ca").Issue("n")
	encode := func(encoder *pkcs12.Encoder, password string) []byte {
		return must(encoder.Encode(id.Key, id.Certificate, nil, password))
	}
	tampered := id.PKCS12("hush")
	tampered[len(tampered)/2] ^= 1
	for _, test := range []struct {
		name                             string
		data                             []byte
		password, keyPassword, rejection string
	}{
		{"RC2", encode(pkcs12.LegacyRC2, "hush"), "hush", "", ""},
		{"3DES without a password", encode(pkcs12.LegacyDES, ""), "", "", ""},
		{"PBMAC1", encode(pkcs12.Modern2026, "hush"), "hush", "", ""},
		{"PBMAC1 with a wrong password", encode(pkcs12.Modern2026, "hush"), "hush2", "", "password is wrong"},
		{"no encryption", encode(pkcs12.Passwordless, ""), "", "", ""},
		{"BER", indefinite(id.PKCS12("")), "", "", ""},
		{"a key password that keytool has ignored", id.PKCS12("hush"), "hush", "hush2", ""},
		{"JKS with the bytes of a password as its characters", id.JKS("hush-ä", "hush-ä"), "hush-ä", "", ""},
		{"JKS with the characters of a password", id.JKS("hush-\xe4", "hush-\xe4"), "hush-ä", "", ""},
		{"a wrong key password of JKS", id.JKS("hush", "hush2"), "hush", "hush3", "ssl.key.password does not decrypt it"},
		{"a changed bit", tampered, "hush", "", "password is wrong"},
		{"half of PKCS12", id.PKCS12("hush")[:300], "hush", "", "corrupt"},
		{"JCEKS", []byte("\xce\xce\xce\xce"), "", "", "keytool -importkeystore"},
	} {
		own, err := decodeIdentity(test.data, test.password, test.keyPassword)
		if !fits(err, test.rejection) || err == nil && !own.Leaf.Equal(id.Certificate) {
			t.Errorf("%s: %v", test.name, err)
		}
	}
}

func TestOldVersionsAndUnknownSuitesAreDropped(t *testing.T) {
	s, err := open("enabled.protocols", "TLSv1.2,TLSv1.1,TLSv1", "protocol", "SSL",
		"cipher.suites", "TLS_DHE_RSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384")
	if err != nil {
		t.Fatal(err)
	}
	if c := s.ServerConfig(); c.MinVersion != tls.VersionTLS12 || c.MaxVersion != tls.VersionTLS12 ||
		!slices.Equal(c.CipherSuites, []uint16{tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384}) {
		t.Errorf("versions %x to %x with %x", c.MinVersion, c.MaxVersion, c.CipherSuites)
	}
}

func FuzzStores(f *testing.F) {
	ca := certtest.NewCA("ca")
	id := ca.Issue("n")
	plain := must(pkcs12.Passwordless.Encode(id.Key, id.Certificate, nil, ""))
	for _, seed := range [][]byte{id.PEM(), id.JKS("", ""), ca.JKS(""), ca.Certificate.Raw, plain, id.PKCS12("")} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if certificates, err := Certificates(data, ""); err == nil && len(certificates) == 0 {
			t.Error("neither a certificate nor an error")
		}
	})
}
