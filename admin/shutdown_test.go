package admin

import (
	"context"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/internal/network"
)

func TestASlowRequestIsCancelledAndDoesNotFailTheShutdown(t *testing.T) {
	for name, rest := range map[string]string{"no body": "\r\n", "an unread body": "Content-Length: 2\r\n\r\n{}"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				options, cancelled := newServer(&fakeMetadata{}, nil, false).options, make(chan time.Time, 1)
				options.Routes = []call.Route{{Pattern: "GET /slow", Handler: func(_ http.ResponseWriter, r *http.Request, _ *call.Caller) error {
					<-r.Context().Done()
					cancelled <- time.Now()
					return nil
				}}}
				ctx, stop := context.WithCancel(t.Context())
				defer stop()
				host, done := network.NewMemory().Host("localhost"), make(chan error)
				listener, err := host.Listen(t.Context(), "localhost:9644")
				if err != nil {
					t.Fatal(err)
				}
				go func() { done <- New(options).Run(ctx, listener) }()
				client, err := host.Dial(t.Context(), "localhost:9644")
				if err != nil {
					t.Fatal(err)
				}
				defer client.Close()
				if _, err := io.WriteString(client, "GET /slow HTTP/1.1\r\nHost: localhost\r\n"+rest); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				stoppedAt := time.Now()
				stop()
				if err := <-done; err != nil {
					t.Errorf("the shutdown failed: %v", err)
				}
				if waited := (<-cancelled).Sub(stoppedAt); waited != headerTimeout {
					t.Errorf("the request was cancelled after %v, want %v", waited, headerTimeout)
				}
			})
		})
	}
}
