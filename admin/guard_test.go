package admin

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/view"
)

// TestPagesOfOtherSitesCannotUseTheListener: what a browser on this machine sends for a foreign page is refused, and
// what curl, firn itself and Prometheus send is not.
func TestPagesOfOtherSitesCannotUseTheListener(t *testing.T) {
	options := newServer(&fakeMetadata{}, nil, true).options
	options.Hosts, options.Sites = []string{"broker.example", "Firn.Internal:9644"}, []string{"proxy.example:8443"}
	server := New(options)
	foreign := map[string]string{"Origin": "http://pages.example", "Sec-Fetch-Site": "cross-site"}
	for _, test := range []struct {
		name, method, host, path string
		headers                  map[string]string
		rejected                 string // what the refusal says; "" for none
	}{
		{"a page of another site", http.MethodPost, "127.0.0.1:9644", "/nowhere", foreign,
			"firn.http.hosts=pages.example"},
		{"a page of a proxy", http.MethodPost, "127.0.0.1:9644", "/nowhere",
			map[string]string{"Origin": "https://proxy.example:8443", "Sec-Fetch-Site": "cross-site"}, ""},
		{"one of an old browser", http.MethodDelete, "127.0.0.1:9644", view.PathPins + "/1",
			map[string]string{"Origin": "http://pages.example"}, "cross-origin"},
		{"a page that only looks", http.MethodGet, "127.0.0.1:9644", view.PathTier, foreign, ""},
		{"our own page", http.MethodPost, "127.0.0.1:9644", "/nowhere",
			map[string]string{"Origin": "http://127.0.0.1:9644", "Sec-Fetch-Site": "same-origin"}, ""},
		{"curl", http.MethodPost, "127.0.0.1:9644", "/nowhere", nil, ""},
		{"curl by IPv6", http.MethodGet, "[::1]:9644", view.PathTier, nil, ""},
		{"curl by a name", http.MethodGet, "localhost:9644", view.PathTier, nil, ""},
		{"a client of HTTP 1.0", http.MethodGet, "", view.PathTier, nil, ""},
		{"a name that was made to point here", http.MethodGet, "pages.example:9644", view.PathTier, nil,
			"firn.http.hosts=pages.example"},
		{"its profiles", http.MethodGet, "pages.example", "/debug/pprof/", nil, "firn.http.hosts"},
		{"a name of the node", http.MethodGet, "BROKER.example.:9644", view.PathTier, nil, ""},
		{"one that was set with a port", http.MethodGet, "firn.internal", view.PathTier, nil, ""},
		{"Prometheus by any name", http.MethodGet, "pages.example", "/metrics", nil, ""},
		{"a load balancer", http.MethodGet, "pages.example", "/healthz", nil, ""},
		{"another one", http.MethodGet, "pages.example", "/readyz", nil, ""},
	} {
		request := httptest.NewRequest(test.method, test.path, http.NoBody)
		request.Host = test.host
		for name, value := range test.headers {
			request.Header.Set(name, value)
		}
		recorder := httptest.NewRecorder()
		server.server.Handler.ServeHTTP(recorder, request)
		body := recorder.Body.String()
		if rejected := recorder.Code == http.StatusForbidden; rejected != (test.rejected != "") ||
			!strings.Contains(body, test.rejected) {
			t.Errorf("%s: %d %s", test.name, recorder.Code, body)
		}
	}
}
