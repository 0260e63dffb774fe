package node

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/admin/view"
)

func TestChangingALinkNeedsAlterOnTheClusterAndIsAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSecuredNode(t)
		for _, route := range []string{
			"GET ", "GET /old", "POST /old", "DELETE /old", "POST /old/check", "POST /old/promote", "POST /old/pause",
			"POST /old/resume", "POST /old/users",
		} {
			route, reads := strings.Replace(route, " ", " "+view.PathLinks, 1), strings.HasPrefix(route, "GET")
			for user, allowed := range map[string]bool{"reader": false, "viewer": reads, "operator": true} {
				status, body := n.call(user, route)
				if (status != http.StatusForbidden) != allowed || status >= http.StatusInternalServerError {
					t.Errorf("%s as %s: %d %s", route, user, status, body)
				}
				if lines := n.audited(); strings.Contains(lines, "change") != (allowed && !reads) {
					t.Errorf("%s as %s is audited as %q", route, user, lines)
				}
			}
		}
	})
}
