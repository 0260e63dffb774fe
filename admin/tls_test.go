package admin

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/internal/security/keystore"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

func TestCertificatesNameCallersAndAreRenewed(t *testing.T) {
	dir, ca, other := t.TempDir(), certtest.NewCA("ca"), certtest.NewCA("other")
	settings := map[string]string{
		"ssl.keystore.location":   certtest.Write(dir, "key", ca.Issue("old", "127.0.0.1").PEM()),
		"ssl.truststore.location": certtest.Write(dir, "trust", ca.PEM()),
		"ssl.client.auth":         "required", "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/",
	}
	store, err := keystore.Open(func(key string) (string, error) { return settings[key], nil })
	if err != nil {
		t.Fatal(err)
	}
	var logged bytes.Buffer
	s, _ := serverWith(Access{
		TLS: store, Authorizer: withRights().Authorizer, Audit: audit.New(slog.New(slog.NewTextHandler(&logged, nil))),
	})
	closed := make(chan struct{}, 16)
	s.server.ConnState = func(conn net.Conn, state http.ConnState) {
		s.noteHandshake(conn, state)
		if state == http.StateClosed {
			closed <- struct{}{}
		}
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- s.Run(ctx, listener) }()
	defer func() { stop(); <-ended }()
	as := func(own tls.Certificate) *http.Client {
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{
			RootCAs: ca.Pool(), GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &own, nil },
		}}}
		t.Cleanup(client.CloseIdleConnections)
		return client
	}
	url := "https://" + listener.Addr().String()
	expect := func(client *http.Client, path string, status int, server string) {
		t.Helper()
		got, err := client.Get(url + path)
		if err != nil {
			t.Fatal(err)
		}
		defer got.Body.Close()
		body, _ := io.ReadAll(got.Body)
		if name := got.TLS.PeerCertificates[0].Subject.CommonName; got.StatusCode != status || name != server {
			t.Errorf("%s: %d from %s, want %d from %s: %s", path, got.StatusCode, name, status, server, body)
		}
	}

	if _, err := as(other.Issue("viewer").TLS()).Get(url + view.PathTier); err == nil {
		t.Fatal("a certificate of another CA is taken")
	}
	<-closed
	if !strings.Contains(logged.String(), "unknown authority") {
		t.Errorf("the log does not say why the handshake failed: %s", &logged)
	}
	viewer := as(ca.Issue("viewer").TLS())
	expect(viewer, view.PathTier, http.StatusOK, "old")
	expect(as(ca.Issue("nobody").TLS()), view.PathTier, http.StatusForbidden, "old")
	expect(as(tls.Certificate{}), view.PathTier, http.StatusUnauthorized, "old")
	expect(as(tls.Certificate{}), "/readyz", http.StatusOK, "old")

	certtest.Write(dir, "key", ca.Issue("new", "127.0.0.1").PEM())
	certtest.Write(dir, "trust", other.PEM())
	if _, err := store.Reload(); err != nil {
		t.Fatal(err)
	}
	expect(viewer, view.PathTier, http.StatusUnauthorized, "old") // on the connection that it has
	expect(as(other.Issue("viewer").TLS()), view.PathTier, http.StatusOK, "new")

	both, _ := serverWith(Access{TLS: store, Logins: everyone{}, Closed: true})
	if got := callAs(both, "GET "+view.PathTier, "root", "root's"); got.Code != http.StatusUnauthorized {
		t.Errorf("a password stands in for a required certificate: %d", got.Code)
	}
}
