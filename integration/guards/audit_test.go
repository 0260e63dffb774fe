//go:build integration

package guards

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/firnlog/firn"
)

func TestARequestToAttachAnUnlistedEndpointIsAudited(t *testing.T) {
	store := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the store was contacted") }))
	defer store.Close()
	line := regexp.MustCompile(`unlisted endpoint requested.*User:admin.*endpoint=` + regexp.QuoteMeta(store.URL))
	for allowed, audited := range map[string]bool{"": true, "none": true, store.URL: false} {
		api, logPath := startLoggingNode(t, "firn.attach.allowed.endpoints="+allowed)
		// The invalid pattern ends the request before the node looks for credentials.
		r := api.call(t, admin, "POST /api/v1/attachments", `{"url":"s3://b?endpoint=`+store.URL+`","pattern":"("}`)
		logged, err := os.ReadFile(logPath)
		if err != nil || r.status != http.StatusBadRequest || line.Match(logged) != audited {
			t.Errorf("with %q allowed: %d %s, %v\n%s", allowed, r.status, r.start, err, logged)
		}
	}
}

func startLoggingNode(t *testing.T, setting string) (api endpoint, logPath string) {
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	node := startNodeWith(t, firn.Dependencies{Logger: slog.New(slog.NewTextHandler(file, nil))}, setting)
	return endpoint(node.HTTPAddr()), file.Name()
}
