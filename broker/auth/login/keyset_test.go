package login

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

func TestAFailedFetchLogsNoCredentials(t *testing.T) {
	for _, text := range []string{"https://id:hush@localhost/keys", "https://hush@localhost/keys", "https://localhost/keys?apiKey=hush"} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			at, err := url.Parse(text)
			must(t, err)
			k, err := newKeySet(slog.New(slog.NewTextHandler(&log, nil)), network.NewMemory().Host("localhost"),
				&TokenConfig{KeySet: at, Backoff: time.Hour}, newMetrics(prometheus.NewRegistry(), "L"))
			must(t, err)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			k.run(ctx)
			if strings.Contains(log.String(), "hush") || !strings.Contains(log.String(), "localhost/keys") {
				t.Errorf("for %s the log has: %s", text, &log)
			}
		})
	}
}

func TestAnIssuerMayHaveOnlyACommonName(t *testing.T) {
	public, err := new(newKey("k")).Public().MarshalJSON()
	must(t, err)
	for name, accepted := range map[string]bool{"localhost": true, "other": false} {
		synctest.Test(t, func(t *testing.T) {
			host, ca := network.NewMemory().Host("localhost"), certtest.NewCA("ca")
			listener, err := host.Listen(t.Context(), "localhost:443")
			must(t, err)
			server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprintf(w, `{"keys":[%s]}`, public)
			})}
			go server.Serve(tls.NewListener(listener, &tls.Config{Certificates: []tls.Certificate{ca.Issue(name).TLS()}}))
			defer server.Close()
			k, err := newKeySet(slog.New(slog.DiscardHandler), host,
				&TokenConfig{KeySet: &url.URL{Scheme: "https", Host: "localhost"}, TLS: &tls.Config{RootCAs: ca.Pool()}},
				newMetrics(prometheus.NewRegistry(), "L"))
			must(t, err)
			if err := k.refresh(t.Context()); (err == nil) != accepted {
				t.Errorf("with the common name %s: %v", name, err)
			}
		})
	}
}
