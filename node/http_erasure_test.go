package node

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/admin/view"
)

func TestErasureNeedsDeleteOnTheTopicAndAlterOnTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSecuredNode(t)
		expect := func(user, request string, want int, words string) {
			t.Helper()
			if status, body := n.call(user, request); status != want || !strings.Contains(body, words) {
				t.Errorf("%s as %s: %d %s, want %d and %q", request, user, status, body, want, words)
			}
		}
		allowDelete := func(user string) {
			rule := kadm.NewACLs().Allow("User:" + user).Topics("cold").Operations(kadm.OpDelete)
			if _, err := n.admin.CreateACLs(t.Context(), rule.ResourcePatternType(kadm.ACLPatternLiteral)); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		order, list := "POST "+view.PathErase+"/cold", "GET "+view.PathErasures
		allowDelete("reader")
		for _, user := range []string{"reader", "operator"} {
			expect(user, order, http.StatusForbidden, "")
			expect(user, "POST "+view.PathErasureDryRun+"/cold", http.StatusForbidden, "")
		}
		allowDelete("operator")
		expect("operator", order+"?dry_run=true", http.StatusBadRequest, "no parameter")
		expect("operator", order+"?format=text;dry_run=true", http.StatusBadRequest, "no parameter")
		expect("operator", order+"?format=hex", http.StatusBadRequest, "line 1")
		n.audited()
		expect("operator", order, http.StatusOK, `"principal":"User:operator"`)
		if lines := n.audited(); strings.Count(lines, "User:operator") != 2 {
			t.Errorf("the audit lines are\n%s", lines)
		}
		expect("operator", list, http.StatusOK, `"topic":"cold"`)
		expect("viewer", list, http.StatusOK, `"erasures":[]`)
		expect("reader", list, http.StatusForbidden, "")
	})
}
