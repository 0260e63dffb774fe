package schema

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/firnlog/firn/internal/network"
)

func respondWith(t *testing.T, status int, body string) (url string, requests *atomic.Int32) {
	requests = new(atomic.Int32)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.Header().Set("Location", "/elsewhere")
		http.Error(w, body, status)
	}))
	t.Cleanup(server.Close)
	return server.URL, requests
}

func TestOnlyARegistrysOwn404MeansThatASchemaIsUnknown(t *testing.T) {
	for _, c := range []struct {
		status int
		body   string
		want   error
	}{
		{404, `{"error_code":40403,"message":"no such schema"}`, ErrNotFound},
		{404, `{"error_code":404,"message":"no such route"}`, ErrNoRoute},
		{404, `<html>`, ErrNoRoute},
		{200, `<html>`, ErrUnavailable},
		{200, `{"status":"ok"}`, ErrUnavailable},
		{302, ``, ErrUnavailable},
		{401, ``, ErrLogin},
		{403, `<html>`, ErrForbidden},
		{429, `{"error_code":429,"message":"slow down"}`, ErrUnavailable},
		{500, `{"error_code":50001,"message":"no leader"}`, ErrUnavailable},
	} {
		url, requests := respondWith(t, c.status, c.body)
		_, err := NewClient(network.TCP(), Config{URLs: []string{url}}, Access{}).Schema(t.Context(), ID{Number: 1})
		if !errors.Is(err, c.want) || errors.Is(err, ErrNotFound) == errors.Is(err, ErrUnavailable) || requests.Load() != 1 {
			t.Errorf("%d %s: %v after %d requests", c.status, c.body, err, requests.Load())
		}
	}
}

func TestReadsFailOverAndDeletionsAreNotRepeated(t *testing.T) {
	failing, failed := respondWith(t, 500, "")
	working, worked := respondWith(t, 200, "[1]")
	client := NewClient(network.TCP(), Config{URLs: []string{failing, working}}, Access{})
	if err := client.Do(t.Context(), http.MethodDelete, VersionPath("s", Latest), nil, new(any)); err == nil {
		t.Error("the deletion was repeated")
	}
	for range 3 {
		if _, err := client.Versions(t.Context(), "s"); err != nil {
			t.Fatal(err)
		}
	}
	if failed.Load() != 2 || worked.Load() != 3 {
		t.Errorf("%d and %d requests", failed.Load(), worked.Load())
	}
}
