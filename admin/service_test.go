package admin

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/firnlog/firn/internal/security/keystore"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

func TestAnOptionalCertificateIdentifiesTheCallerOfAnOpenService(t *testing.T) {
	dir, ca := t.TempDir(), certtest.NewCA("ca")
	settings := map[string]string{
		"ssl.keystore.location":   certtest.Write(dir, "key", ca.Issue("node").PEM()),
		"ssl.truststore.location": certtest.Write(dir, "trust", ca.PEM()),
		"ssl.client.auth":         "requested",
	}
	store, err := keystore.Open(func(key string) (string, error) { return settings[key], nil })
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(ca.Issue("app").TLS().Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	chains, err := certificate.Verify(x509.VerifyOptions{Roots: ca.Pool()})
	if err != nil {
		t.Fatal(err)
	}
	s, _ := serverWith(Access{TLS: store, Authorizer: withRights().Authorizer, Anonymous: true})
	for want, state := range map[string]*tls.ConnectionState{
		"User:ANONYMOUS": {}, "User:CN=app": {PeerCertificates: chains[0][:1], VerifiedChains: chains},
	} {
		r := httptest.NewRequest(http.MethodGet, "/subjects", http.NoBody)
		r.TLS = state
		if who, err := s.identify(r); err != nil || fmt.Sprint(who.Principal) != want {
			t.Errorf("got %v, want %s: %v", who.Principal, want, err)
		}
	}
}
