package firn_test

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/firnlog/firn/firntest"
	"github.com/firnlog/firn/internal/released"
)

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
