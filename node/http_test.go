package node

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/vfs"
)

func TestHTTPBeyondLoopbackChangesNothingByDefault(t *testing.T) {
	for settings, want := range map[string]int{
		"":                     http.StatusForbidden,
		"firn.http.write=true": http.StatusOK,
		"firn.http.write=true super.users=User:ANONYMOUS " +
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer": http.StatusUnauthorized,
	} {
		synctest.Test(t, func(t *testing.T) {
			n := startMemoryNode(t, vfs.NewMem(), pebblevfs.NewMem(), strings.Fields(settings)...)
			client := http.Client{Transport: &http.Transport{
				DisableKeepAlives: true,
				DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
					return n.hosts.Host("client").Dial(ctx, address)
				},
			}}
			got, err := client.Post("http://broker:9644"+view.PathGarbage, "", nil)
			if err != nil {
				t.Fatal(err)
			}
			got.Body.Close()
			if got.StatusCode != want {
				t.Errorf("%q: status %d, want %d", settings, got.StatusCode, want)
			}
		})
	}
}
