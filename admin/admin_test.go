package admin

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/metastore/image"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type fakeMetadata struct{}

func (*fakeMetadata) Image() *image.Image { return image.Empty() }

func newServer(metadata *fakeMetadata, ready error, profiles bool) *Server {
	return New(Options{
		Logger: slog.New(slog.DiscardHandler), Gatherer: prometheus.NewRegistry(), Metadata: metadata,
		Ready: func() error { return ready }, Profiles: profiles,
	})
}

func get(t *testing.T, s *Server, path string) (int, string) {
	t.Helper()
	recorder := httptest.NewRecorder()
	s.routes().ServeHTTP(recorder, httptest.NewRequest(http.MethodGet, path, http.NoBody))
	return recorder.Code, recorder.Body.String()
}

func TestHealthAndReadiness(t *testing.T) {
	starting := newServer(&fakeMetadata{}, errors.New("the node is starting"), false)
	if status, _ := get(t, starting, "/healthz"); status != http.StatusOK {
		t.Errorf("a node that starts is alive: %d", status)
	}
	if status, body := get(t, starting, "/readyz"); status != http.StatusServiceUnavailable || !strings.Contains(body, "starting") {
		t.Errorf("a node that starts is not ready: %d %q", status, body)
	}
	if status, _ := get(t, newServer(&fakeMetadata{}, nil, false), "/readyz"); status != http.StatusOK {
		t.Errorf("ready: %d", status)
	}
	if status, _ := get(t, starting, "/metrics"); status != http.StatusOK {
		t.Errorf("metrics: %d", status)
	}
}

// TestOneMetricThatFailsDoesNotHideTheOthers from whoever looks after the broker.
func TestOneMetricThatFailsDoesNotHideTheOthers(t *testing.T) {
	s := newServer(&fakeMetadata{}, nil, false)
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "sound"}, func() float64 { return 1 }))
	registry.MustRegister(prometheus.CollectorFunc(func(metrics chan<- prometheus.Metric) {
		metrics <- prometheus.NewInvalidMetric(prometheus.NewDesc("broken", "", nil, nil), errors.New("no text"))
	}))
	s.options.Gatherer = registry
	if status, body := get(t, s, "/metrics"); status != http.StatusOK || !strings.Contains(body, "sound 1") {
		t.Errorf("%d %s", status, body)
	}
}

func TestProfilesAreServedOnDemandOnly(t *testing.T) {
	for profiles, want := range map[bool]int{false: http.StatusNotFound, true: http.StatusOK} {
		if status, _ := get(t, newServer(&fakeMetadata{}, nil, profiles), "/debug/pprof/"); status != want {
			t.Errorf("with profiles %v: %d", profiles, status)
		}
	}
}

func TestFailuresAreJSONThatSaysWhat(t *testing.T) {
	s := newServer(&fakeMetadata{}, nil, false)
	s.options.Routes = []call.Route{{Pattern: "GET /broken", Handler: func(http.ResponseWriter, *http.Request, *call.Caller) error {
		return call.Reject(http.StatusInternalServerError, "the database is closed")
	}}}
	for path, want := range map[string]int{"/broken": http.StatusInternalServerError, "/elsewhere": http.StatusNotFound} {
		status, body := get(t, s, path)
		var failure view.Error
		if err := json.Unmarshal([]byte(body), &failure); err != nil || status != want || failure.Error == "" {
			t.Errorf("%s: %d %q, %v", path, status, body, err)
		}
	}
}

func TestRunServesUntilItIsStopped(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- newServer(&fakeMetadata{}, nil, false).Run(ctx, listener) }()
	transport := &http.Transport{DisableKeepAlives: true}
	response, err := (&http.Client{Transport: transport}).Get("http://" + listener.Addr().String() + "/healthz")
	if err != nil {
		t.Fatal(err)
	}
	body, _ := io.ReadAll(response.Body)
	if err := response.Body.Close(); err != nil || string(body) != "ok\n" {
		t.Errorf("body %q, %v", body, err)
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}
