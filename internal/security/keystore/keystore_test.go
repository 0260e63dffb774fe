package keystore

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// open takes names without "ssl." and their values in turn.
func open(pairs ...string) (*Store, error) {
	values := map[string]string{}
	for pair := range slices.Chunk(pairs, 2) {
		values["ssl."+pair[0]] = pair[1]
	}
	return Open(func(key string) (string, error) { return values[key], nil })
}

func encrypted(id *certtest.Identity, password string) []byte {
	type oid = asn1.ObjectIdentifier
	salt, iv := []byte("8 bytes."), []byte("sixteen bytes...")
	data := must(x509.MarshalPKCS8PrivateKey(id.Key))
	padding := aes.BlockSize - len(data)%aes.BlockSize
	data = append(data, bytes.Repeat([]byte{byte(padding)}, padding)...)
	cipher.NewCBCEncrypter(must(aes.NewCipher(must(pbkdf2.Key(sha256.New, password, salt, 10, 32)))), iv).CryptBlocks(data, data)
	der := must(asn1.Marshal([]any{[]any{oid{1, 2, 840, 113549, 1, 5, 13}, []any{
		[]any{oid{1, 2, 840, 113549, 1, 5, 12}, []any{salt, 10, []any{oid{1, 2, 840, 113549, 2, 9}, asn1.NullRawValue}}},
		[]any{oid{2, 16, 840, 1, 101, 3, 4, 1, 42}, iv},
	}}, data}))
	return append(pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: der}), id.CertPEM()...)
}

func TestKeyStoresAreToldByTheirContent(t *testing.T) {
	ca := certtest.NewCA("ca")
	id := ca.Issue("n")
	ec := pem.Block{Type: "EC PRIVATE KEY", Bytes: must(x509.MarshalECPrivateKey(id.Key))}
	old := pem.Block{Type: ec.Type, Bytes: ec.Bytes, Headers: map[string]string{"Proc-Type": "4,ENCRYPTED"}}
	for _, test := range []struct {
		name                             string
		data                             []byte
		password, keyPassword, rejection string
	}{
		{"PEM", id.PEM(), "", "", ""},
		{"PEM in one line", bytes.ReplaceAll(id.PEM(), []byte("\n"), []byte(" ")), "", "", ""},
		{"PEM from a variable", bytes.ReplaceAll(id.PEM(), []byte("\n"), []byte(`\n`)), "", "", ""},
		{"the CA first and an EC key last", slices.Concat(ca.PEM(), id.CertPEM(), pem.EncodeToMemory(&ec)), "", "", ""},
		{"an encrypted key", encrypted(id, "hush"), "", "hush", ""},
		{"PKCS12", id.PKCS12("hush"), "hush", "", ""},
		{"JKS", id.JKS("hush", "hush"), "hush", "", ""},
		{"JKS with two passwords", id.JKS("hush", "hush2"), "hush", "hush2", ""},
		{"a wrong password of a key", encrypted(id, "hush"), "", "hush2", "ssl.key.password does not decrypt it"},
		{"a wrong password of PKCS12", id.PKCS12("hush"), "hush2", "", "password is wrong"},
		{"a wrong password of JKS", id.JKS("hush", "hush"), "hush2", "hush", "password is wrong"},
		{"an unknown cipher", pem.EncodeToMemory(&old), "", "hush", "openssl pkcs8"},
		{"another key", append(ca.Issue("n").KeyPEM(), id.CertPEM()...), "", "", "does not match"},
		{"no key", id.CertPEM(), "", "", "no private key"},
		{"a trust store", ca.JKS("hush"), "hush", "", "not the trust store"},
		{"half a file", id.PEM()[:400], "", "", "truncated"},
		{"half of JKS", id.JKS("hush", "hush")[:100], "hush", "", "corrupt"},
		{"nothing", nil, "", "", "not PEM, PKCS12 or JKS"},
	} {
		s, err := open("keystore.location", certtest.Write(t.TempDir(), "store", test.data),
			"keystore.password", test.password, "key.password", test.keyPassword)
		if !fits(err, test.rejection) || err == nil && !s.Certificate().Equal(id.Certificate) {
			t.Errorf("%s: %v", test.name, err)
		}
	}
}

func fits(err error, rejection string) bool {
	if err == nil || rejection == "" {
		return err == nil && rejection == ""
	}
	return strings.Contains(err.Error(), rejection) && !strings.Contains(err.Error(), "hush")
}

func TestTrustStoresAreToldByTheirContent(t *testing.T) {
	ca := certtest.NewCA("ca")
	for i, test := range []struct {
		data                []byte
		password, rejection string
	}{
		{ca.PEM(), "", ""}, {ca.Certificate.Raw, "", ""}, {ca.PKCS12("hush"), "hush", ""}, {ca.JKS("hush"), "hush", ""},
		{ca.JKS("hush"), "", ""}, {ca.PKCS12("hush"), "", "password is wrong or missing"},
		{append(ca.PEM(), ca.PEM()[:99]...), "", "truncated"},
	} {
		if got, _, err := decodeTrusted(test.data, test.password); !fits(err, test.rejection) || err == nil && !got[0].Equal(ca.Certificate) {
			t.Errorf("%d: %v", i, err)
		}
	}
}

func TestSettingsThatCannotHoldAreRefused(t *testing.T) {
	for rejection, pairs := range map[string][]string{
		"add TLSv1.2":       {"enabled.protocols", "TLSv1,TLSv1.1"},
		"TLS1.2 is not":     {"enabled.protocols", "TLSv1.3,TLS1.2"},
		"not TLSv2":         {"protocol", "TLSv2"},
		"not yes":           {"client.auth", "yes"},
		"must be https":     {"endpoint.identification.algorithm", "http"},
		"either this or":    {"keystore.location", "f", "keystore.key", "hush"},
		"lookahead":         {"principal.mapping.rules", "RULE:(?=a)a/b/"},
		"rule 2 is neither": {"principal.mapping.rules", "DEFAULT,RULE:a/b"},
		"no group":          {"principal.mapping.rules", "RULE:a/${b}/"},
		"none of them":      {"enabled.protocols", "TLSv1.2", "cipher.suites", "TLS_AES_128_GCM_SHA256"},

		"closest match is TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384": {"cipher.suites", "TLS_DHE_RSA_WITH_AES_256_GCM_SHA384"},
	} {
		if _, err := open(pairs...); !fits(err, rejection) {
			t.Errorf("%v: %v", pairs, err)
		}
	}
}

func TestAVersionWithoutASuiteIsOff(t *testing.T) {
	if c := must(open("cipher.suites", "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384")).ServerConfig(); c.MaxVersion != tls.VersionTLS12 || len(c.CipherSuites) != 1 {
		t.Errorf("up to version %x with %x", c.MaxVersion, c.CipherSuites)
	}
	if s := must(open("cipher.suites", "TLS_AES_256_GCM_SHA384")); s.ServerConfig().MinVersion != tls.VersionTLS13 || !s.OffersMoreSuites() {
		t.Error("TLS 1.2 is on, or there is no notice")
	}
}

func TestSubjectsArePrintedAsByJava(t *testing.T) {
	part := func(value string, id ...int) pkix.AttributeTypeAndValue {
		return pkix.AttributeTypeAndValue{Type: id, Value: value}
	}
	got := distinguishedName(must(asn1.Marshal(pkix.RDNSequence{
		{part("org", 0, 9, 2342, 19200300, 100, 1, 25)}, {part(" a=b#c ", 2, 5, 4, 3)}, {part("Müller, Inc.", 2, 5, 4, 10)},
		{part("x", 2, 5, 4, 11), part("u1", 0, 9, 2342, 19200300, 100, 1, 1)}, {part("42", 2, 5, 4, 5)},
	})))
	if want := `2.5.4.5=#13023432,OU=x+UID=u1,O=Müller\, Inc.,CN=\ a\=b\#c\ ,DC=org`; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// The first matching mapping rule determines the principal.
func TestTheFirstRuleThatMatchesGivesTheName(t *testing.T) {
	const subject = `CN=Ann Lee,OU=a/b,O=Shop\, Inc.`
	for rules, want := range map[string]string{
		"":                                        subject,
		`RULE:^CN=(.*?),OU=.*$/$1/L`:              "ann lee",
		`RULE:CN=(\w{1,3}).*,O=(.*)/$1_at_$2/U`:   `ANN_AT_SHOP\, INC.`,
		`RULE:.*OU=a\/(?<b>b).*/\/${b}$10$2\$/`:   "/bb0$2$",
		"RULE:CN=Ann/part/,\n RULE:.*/x/,DEFAULT": "x",
		`RULE:CN=Ann/part/ , DEFAULT`:             subject,
		`RULE:CN=Ann|O=Shop/part/`:                "",
	} {
		if got, err := must(ParseRules(rules)).Apply(subject); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: %q, %v", rules, got, err)
		}
	}
}

func TestHandshakesAreBoundedInAllAndForEachHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newHandshakeSlots()
		var leave []func()
		for host := range maxHandshakes/maxHandshakesOfHost + 1 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			for range maxHandshakesOfHost + 1 {
				if done, err := p.enter(ctx, fmt.Sprint(host)); err == nil {
					leave = append(leave, done)
				}
			}
			cancel()
			if len(leave) != min((host+1)*maxHandshakesOfHost, maxHandshakes) {
				t.Fatalf("%d places for %d hosts", len(leave), host+1)
			}
		}
		for _, done := range leave {
			done()
		}
		if len(p.hosts)+len(p.all) > 0 {
			t.Errorf("%d hosts and %d places are left", len(p.hosts), len(p.all))
		}
	})
}
