package admin

import (
	"net/http"
	"strings"
	"testing"
)

func TestThePageNeedsNoLoginAndTakesNoPathOfTheAPI(t *testing.T) {
	s, _ := serverWith(withRights())
	s.options.Console = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { writeText(w, http.StatusOK, "page") })
	for _, path := range []string{"/", "/console/app.js"} {
		if status, body := get(t, s, path); status != http.StatusOK || body != "page\n" {
			t.Errorf("%s: %d %q", path, status, body)
		}
	}
	for _, path := range []string{"/api/v1/nothing", "/topics", "/console/a/b"} {
		if status, body := get(t, s, path); status != http.StatusNotFound || !strings.HasPrefix(body, `{"error":`) {
			t.Errorf("%s: %d %q", path, status, body)
		}
	}
}
