//go:build integration

package integration

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

func TestALiveSearchWithBasicAuthenticationEndsWithItsPassword(t *testing.T) {
	withLogins(t, func(g *testbed.Guarded, root *visitor) {
		g.CreateTopic("events", 1, nil)
		root.calls("POST /acls", view.ACLChange{ACLs: []view.ACL{allowing("alice", "read", "topic", "events")}}, 200)
		transport := &http.Transport{
			DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: g.CA.Pool()},
			DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
				return g.Network.Host(testbed.ClientHost).Dial(ctx, address)
			},
		}
		for route, document := range map[string]any{
			"PUT /users/alice": view.UserChange{Password: "hush-b"}, "DELETE /users/alice?confirm=alice": nil,
		} {
			root.calls("PUT /users/alice", view.UserChange{Password: "hush-a"}, 200)
			ctx, cancel := context.WithTimeout(g.T.Context(), 10*time.Second)
			request := testbed.Try(http.NewRequestWithContext(ctx, http.MethodGet,
				"https://"+testbed.HostName(root.node)+":9644"+view.PathMessages+"/events?start=live", nil)).OrFail(g.T)
			request.SetBasicAuth("alice", "hush-a")
			response := testbed.Try(transport.RoundTrip(request)).OrFail(g.T)
			root.calls(route, document, 200)
			if body, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(body), "the credentials have expired") {
				g.Errorf("after %s: %s, %v", route, body, err)
			}
			_ = response.Body.Close()
			cancel()
		}
	})
}
