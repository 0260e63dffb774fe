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
)

func TestALiveSearchWithBasicAuthenticationEndsWithItsPassword(t *testing.T) {
	withLogins(t, func(g *guarded, root *visitor) {
		g.createTopic("events", 1, nil)
		root.calls("POST /acls", view.ACLChange{ACLs: []view.ACL{allowing("alice", "read", "topic", "events")}}, 200)
		transport := &http.Transport{
			DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: g.ca.Pool()},
			DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
				return g.network.Host(g.clientHost).Dial(ctx, address)
			},
		}
		for route, document := range map[string]any{
			"PUT /users/alice": view.UserChange{Password: "hush-b"}, "DELETE /users/alice?confirm=alice": nil,
		} {
			root.calls("PUT /users/alice", view.UserChange{Password: "hush-a"}, 200)
			ctx, cancel := context.WithTimeout(g.t.Context(), 10*time.Second)
			request := try(http.NewRequestWithContext(ctx, http.MethodGet,
				"https://"+host(root.node)+":9644"+view.PathMessages+"/events?start=live", nil)).orFail(g.t)
			request.SetBasicAuth("alice", "hush-a")
			response := try(transport.RoundTrip(request)).orFail(g.t)
			root.calls(route, document, 200)
			if body, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(body), "the credentials have expired") {
				g.t.Errorf("after %s: %s, %v", route, body, err)
			}
			_ = response.Body.Close()
			cancel()
		}
	})
}
