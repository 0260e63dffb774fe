package node

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/admin/view"
)

func TestAttachingNeedsAlterOnTheClusterAndIsAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSecuredNode(t)
		for route, allowed := range map[string]string{
			"GET " + view.PathAttachments: "viewer operator", "POST " + view.PathAttachments: "operator",
			"DELETE " + view.PathAttachments + "/" + strings.Repeat("1", 32): "operator",
		} {
			for _, user := range []string{"reader", "viewer", "operator"} {
				status, body := n.call(user, route)
				if (status != http.StatusForbidden) != strings.Contains(allowed, user) || status >= http.StatusInternalServerError {
					t.Errorf("%s as %s: %d %s", route, user, status, body)
				}
				if lines := n.audited(); strings.Contains(lines, "change") != (user == allowed) {
					t.Errorf("%s as %s is audited as %q", route, user, lines)
				}
			}
		}
	})
}
