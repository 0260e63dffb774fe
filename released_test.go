package firn_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/firntest"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
	"github.com/firnlog/firn/internal/testing/released"
	"github.com/firnlog/firn/internal/vfs"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// Programs embed a broker with this package. Each exported name of the release stands here as a caller writes it: where
// the file does not compile, a name is gone that programs use, and must come back.
func TestReleasedGoAPIStays(t *testing.T) {
	api := map[string]string{}
	for name, function := range map[string]any{
		"Defaults": firn.Defaults, "LoadConfig": firn.LoadConfig, "Start": firn.Start, "Restore": firn.Restore,
		"ParseClusterID": firn.ParseClusterID, "Recover": firn.Recover, "firntest.Start": firntest.Start,
	} {
		api[name] = released.Signature(function)
	}
	for name, constant := range map[string]any{
		"FlushAuto": firn.FlushAuto, "FlushOS": firn.FlushOS, "FlushGroup": firn.FlushGroup,
		"OriginDefault": firn.OriginDefault,
	} {
		api[name] = fmt.Sprint(constant)
	}
	for name, value := range map[string]any{
		"Config": firn.Config{}, "GroupIntervals": firn.GroupIntervals{}, "Listener": firn.Listener{},
		"HostPort": firn.HostPort{}, "FlushPolicy": firn.FlushAuto, "LogConfig": firn.LogConfig{},
		"TopicsConfig": firn.TopicsConfig{}, "InternalTopicConfig": firn.InternalTopicConfig{},
		"FetchConfig": firn.FetchConfig{}, "MetricsConfig": firn.MetricsConfig{}, "TierConfig": firn.TierConfig{},
		"Settings": firn.Settings{}, "Notice": firn.Notice{}, "SettingView": firn.SettingView{},
		"Sources": firn.Sources{}, "Dependencies": firn.Dependencies{}, "RestoreOptions": firn.RestoreOptions{},
		"RestoreReport": firn.RestoreReport{}, "RestoredTopic": firn.RestoredTopic{},
		"RestoredPartition": firn.RestoredPartition{}, "RestoreClamp": firn.RestoreClamp{},
		"RecoverOptions": firn.RecoverOptions{}, "RecoverReport": firn.RecoverReport{}, "VoterState": firn.VoterState{},
		"MovedPartition": firn.MovedPartition{}, "BehindPartition": firn.BehindPartition{},
		"FoundHistory": firn.FoundHistory{}, "Quorum": firn.Quorum{}, "Roles": firn.Roles{}, "Voter": firn.Voter{},
		"MetadataLog": firn.MetadataLog{}, "RestoreRange": firn.RestoreRange{}, "RestoreLimit": firn.RestoreLimit{},
		"OffsetGap": firn.OffsetGap{}, "RestoreChangelog": firn.RestoreChangelog{}, "RestoredBackup": firn.RestoredBackup{},
		"InexactPartition": firn.InexactPartition{}, "RestoreTime": firn.RestoreTime{},
		"RestoreReason": firn.RestoreReason{}, "RestorePaused": firn.RestorePaused{},
	} {
		released.GoFields(name, reflect.TypeOf(value), api)
	}
	released.GoFields("Node", reflect.TypeFor[firn.Node](), api)
	released.Check(t, "go-api", api)
}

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

// Scripts and dashboards call these routes. The test uses a whole node, because several packages contribute routes.
func TestReleasedRoutesStay(t *testing.T) {
	node := firntest.Start(t, "firn.http.pprof=true")
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	parameter := regexp.MustCompile(`\{\w+\}`)
	isServed := func(route string) bool {
		method, path, _ := strings.Cut(route, " ")
		if strings.HasPrefix(path, "/debug/") {
			path += "?seconds=1" // a profile takes 30 s by default
		}
		return hasHandler(t, client, method, "http://"+node.HTTPAddr()+parameter.ReplaceAllString(path, "1"))
	}
	served := map[string]string{}
	for _, route := range released.Names(t, "routes") {
		if isServed(route) {
			served[route] = "served"
		}
	}
	if isServed("GET /api/v1/nothing") || isServed("DELETE /api/v1/tier") {
		t.Error("a route that does not exist counts as served")
	}
	released.Check(t, "routes", served)
}

// hasHandler reports whether a request reaches a handler other than the one for unknown routes.
func hasHandler(t *testing.T, client *http.Client, method, url string) bool {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader("{}"))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode != http.StatusMethodNotAllowed && !strings.Contains(string(body), "no such route")
}
