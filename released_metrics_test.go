package firn_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/keystore/certtest"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/released"
	"github.com/firnlog/firn/internal/vfs"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// Dashboards and alerts of users ask for them.
func TestReleasedMetricsStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// TLS, SASL and the schema registry have metrics only on a node with such a listener.
		key := certtest.Write(t.TempDir(), "key", certtest.NewCA("ca").Issue("broker", "broker").PEM())
		cfg, err := firn.LoadConfig(firn.Sources{DataDir: "data", Set: []string{
			"listeners=PLAINTEXT://broker:9092,SASL_SSL://broker:9094", "sasl.enabled.mechanisms=SCRAM-SHA-256",
			"ssl.keystore.type=PEM", "ssl.keystore.location=" + key, "firn.http.listener=broker:9644",
			"firn.registry.listener=broker:8081",
		}})
		if err != nil {
			t.Fatal(err)
		}
		registry := prometheus.NewRegistry()
		n, err := firn.Start(t.Context(), cfg, firn.Dependencies{
			Registry: registry, FS: vfs.NewMem(), PebbleFS: pebblevfs.NewMem(), Network: network.NewMemory().Host("broker"),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := n.Stop(context.Background()); err != nil {
				t.Error(err)
			}
		}()
		metrics := map[string]string{}
		for line := range strings.Lines(released.Metrics(t, registry)) {
			name, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
			labels := ""
			if _, list, ok := strings.Cut(rest, "{"); ok {
				labels = "{" + list
			}
			metrics[name+labels] = "there"
		}
		released.Check(t, "metrics", metrics)
	})
}
