package admin

import (
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/admin/call"
)

// pipeListener accepts the connections that are sent to it.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, open := <-l; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error { close(l); return nil }
func (pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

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
				listener, done := make(pipeListener), make(chan error)
				go func() { done <- New(options).Run(ctx, listener) }()
				client, server := net.Pipe()
				defer client.Close()
				listener <- server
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
