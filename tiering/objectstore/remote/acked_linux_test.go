package remote

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/system/watchdog"
)

// The body reports nothing, and the server responds only after the client has seen progress.
func TestBytesThatTheStoreAcknowledgesAreProgress(t *testing.T) {
	advanced := make(chan struct{})
	server := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		select {
		case <-advanced:
		case <-r.Context().Done():
		}
	}))
	defer server.Close()
	transport := newTransport(nil)
	transport.TLSClientConfig = server.Client().Transport.(*http.Transport).TLSClientConfig
	defer transport.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ctx = watchdog.OnProgress(ctx, sync.OnceFunc(func() { close(advanced) }))
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, server.URL, strings.NewReader("a part"))
	if err != nil {
		t.Fatal(err)
	}
	request, stop := followUpload(request)
	defer stop()
	response, err := transport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
}
