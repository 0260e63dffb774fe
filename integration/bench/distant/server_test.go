//go:build integration

package distant

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestItIsABucketForFirn(t *testing.T) {
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test", "AWS_EC2_METADATA_DISABLED": "true",
	} {
		t.Setenv(name, value)
	}
	objectstoretest.Run(t, func(t *testing.T) objectstore.Bucket {
		s := NewServer()
		s.instant.Store(true)
		server := httptest.NewServer(s)
		t.Cleanup(server.Close)
		store, err := open.Store(t.Context(), "s3://bucket/prefix?endpoint="+server.URL, objectstore.Dependencies{
			Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry(),
			Rand: rand.New(rand.NewPCG(1, 1)),
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { store.Close() })
		return store
	})
}

func call(s *Server, method, path string, body io.Reader) *httptest.ResponseRecorder {
	recorder := httptest.NewRecorder()
	s.ServeHTTP(recorder, httptest.NewRequest(method, path, body))
	return recorder
}

func TestARequestTakesTheTimeOfTheModel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, model, data := NewServer(), objectstoretest.NewDistant(1), make([]byte, 2_000_000)
		for _, step := range []struct {
			method string
			body   []byte
			moving time.Duration
		}{{"PUT", data, 25 * time.Millisecond}, {"GET", nil, 25 * time.Millisecond}, {"HEAD", nil, 0}} {
			began := time.Now()
			status := call(s, step.method, "/bucket/key", bytes.NewReader(step.body)).Code
			if took, want := time.Since(began), model.FirstByte()+step.moving; took != want || status != http.StatusOK {
				t.Errorf("%s: status %d after %v, want %v", step.method, status, took, want)
			}
		}
		began := time.Now()
		var usage Usage
		err := json.NewDecoder(call(s, "POST", ControlPath, strings.NewReader(`{"Instant":true}`)).Body).Decode(&usage)
		if want := (Usage{Requests: 3, Sent: int64(len(data))}); err != nil || usage != want {
			t.Errorf("usage %+v, %v, want %+v", usage, err, want)
		}
		if size := call(s, "GET", "/bucket/key", nil).Body.Len(); size != len(data) || time.Since(began) != 0 {
			t.Errorf("without delays: %d bytes after %v", size, time.Since(began))
		}
	})
}

func TestACopyOfABucketIsIndependent(t *testing.T) {
	s := NewServer()
	s.instant.Store(true)
	call(s, "PUT", "/bucket/key", strings.NewReader("old"))
	call(s, "POST", ControlPath, strings.NewReader(`{"Instant":true,"Replace":"copy","With":"bucket"}`))
	call(s, "PUT", "/bucket/key", strings.NewReader("new"))
	if got := call(s, "GET", "/copy/key", nil).Body.String(); got != "old" {
		t.Errorf("the copy has %q", got)
	}
}

func TestARangeCrossesParts(t *testing.T) {
	const text = "abcdefgh"
	o := object{parts: [][]byte{[]byte("abc"), []byte("d"), []byte("efgh")}}
	for start := range int64(len(text)) {
		for end := start + 1; end <= int64(len(text)); end++ {
			if got := string(bytes.Join(o.slice(start, end), nil)); got != text[start:end] {
				t.Errorf("%d to %d: %q", start, end, got)
			}
		}
	}
}
