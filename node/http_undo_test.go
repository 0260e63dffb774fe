package node

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/admin/view"
)

func TestDroppingRemoteRecordsNeedsAlterOnTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSecuredNode(t)
		for user, want := range map[string]int{
			"viewer": http.StatusForbidden, "reader": http.StatusForbidden, "operator": http.StatusConflict,
		} {
			if status, body := n.call(user, "POST "+view.PathTier+"/cold/drop"); status != want {
				t.Errorf("as %s: %d %s", user, status, body)
			}
		}
	})
}

func TestUndoNeedsAlterOnTheClusterAndIsAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSecuredNode(t)
		for _, path := range []string{view.PathUndoTopic, view.PathUndoRecords, view.PathUndoDrop} {
			for _, user := range []string{"viewer", "reader"} {
				if status, body := n.call(user, "POST "+path+"/cold"); status != http.StatusForbidden {
					t.Errorf("%s as %s: %d %s", path, user, status, body)
				}
			}
		}
		for _, path := range []string{view.PathUndoTopic, view.PathUndoDrop} {
			if _, err := n.admin.DeleteTopic(t.Context(), "cold"); err != nil {
				t.Fatal(err)
			}
			for user, sees := range map[string]bool{"reader": true, "viewer": false, "nobody": false} {
				if status, body := n.call(user, "GET "+view.PathUndo); status != http.StatusOK || strings.Contains(body, "cold") != sees {
					t.Errorf("the list for %s: %d %s", user, status, body)
				}
			}
			n.audited()
			status, body := n.call("operator", "POST "+path+"/cold")
			if lines := n.audited(); status != http.StatusOK || !strings.Contains(lines, "change "+path+"/cold") || strings.Count(lines, "User:operator") != 2 {
				t.Errorf("%s: %d %s, with the audit lines\n%s", path, status, body, lines)
			}
		}
	})
}
