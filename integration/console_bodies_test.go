//go:build integration

package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

func TestRequestBodiesAreAuthorizedBeforeTheyAreDecodedAndBounded(t *testing.T) {
	withLogins(t, func(g *testbed.Guarded, root *visitor) {
		g.CreateTopic("events", 1, nil)
		root.calls("PUT /users/alice", view.UserChange{Password: "hush-a"}, 200)
		g.Sleep(time.Second)
		alice := logIn(g, 1, "alice", "hush-a")
		malformed := strings.Repeat(" ", 20<<10) + "?" // decoding it gives 400
		for _, route := range []string{
			"POST /acls", "DELETE /acls", "PUT /quotas", "PUT /users/bob", "POST /pins", "POST /topics",
			"POST /topics/events/partitions", "PATCH /topics/events/settings", "POST /groups/g/reset",
			"POST /messages/events", "POST /messages/events/replay",
		} {
			alice.calls(route, malformed, 403)
			root.calls(route, malformed, 400)
		}
		many := strings.Repeat("{},", 100_010) + "{}]}"
		root.calls("POST /acls", `{"acls":[`+many, 400, "elements")
		root.calls("POST /pins", `{"topic":"events","partitions":[`+many, 400, "elements")
	})
}
