package helm

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// apiServer is as much of Kubernetes as a template needs to look up a StatefulSet of three pods.
func apiServer(t *testing.T, status, size string) (url string) {
	t.Helper()
	documents := map[string]string{
		"/version": `{"major": "1", "minor": "35", "gitVersion": "v1.35.0"}`,
		"/api":     `{"versions": ["v1"]}`,
		"/apis": `{"groups": [{"name": "apps", "versions": [{"groupVersion": "apps/v1", "version": "v1"}]},
			{"name": "batch", "versions": [{"groupVersion": "batch/v1", "version": "v1"}]},
			{"name": "policy", "versions": [{"groupVersion": "policy/v1", "version": "v1"}]}]}`,
		"/api/v1": `{"groupVersion": "v1", "resources": [{"name": "services", "kind": "Service", "namespaced": true},
			{"name": "serviceaccounts", "kind": "ServiceAccount", "namespaced": true}]}`,
		"/apis/policy/v1": `{"groupVersion": "policy/v1",
			"resources": [{"name": "poddisruptionbudgets", "kind": "PodDisruptionBudget", "namespaced": true}]}`,
		"/apis/batch/v1": `{"groupVersion": "batch/v1", "resources": [{"name": "jobs", "kind": "Job", "namespaced": true}]}`,
		"/apis/apps/v1": `{"groupVersion": "apps/v1",
			"resources": [{"name": "statefulsets", "kind": "StatefulSet", "namespaced": true}]}`,
		"/apis/apps/v1/namespaces/logs/statefulsets/firn": `{"apiVersion": "apps/v1", "kind": "StatefulSet",
			"spec": {"replicas": 3, "volumeClaimTemplates": [{"spec": {"resources": {"requests": {"storage": "` + size + `"}}}}]},
			"status": ` + status + `}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		document, found := documents[r.URL.Path]
		if !found {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, document)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestARollingUpdateDoesNotStartWhileAPodIsDown(t *testing.T) {
	for _, c := range []struct{ status, strategy, want string }{
		{`{"readyReplicas": 3}`, "RollingUpdate", ""},
		{`{"readyReplicas": 2}`, "RollingUpdate", "only 2 of 3 pods are ready"},
		{`{}`, "RollingUpdate", "only 0 of 3 pods are ready"},
		{`{"readyReplicas": 2}`, "OnDelete", ""},
	} {
		expectUpgrade(t, apiServer(t, c.status, "50Gi"), "updateStrategy="+c.strategy, c.want)
	}
}

// expectUpgrade requires that an upgrade with some values fails with a message, or succeeds if want is empty.
func expectUpgrade(t *testing.T, server, values, want string) {
	t.Helper()
	_, err := template(t, "firn", "--is-upgrade", "--dry-run=server", "--kube-apiserver="+server,
		"--disable-openapi-validation", "--set=rack.from=none,"+values)
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%s: %v, want %q", values, err, want)
	}
}

func TestAnUpgradeThatChangesTheVolumesSaysWhatToDo(t *testing.T) {
	for _, c := range []struct{ stored, values, want string }{
		{"50Gi", "storage.size=100Gi", "kubectl -n logs delete statefulset firn --cascade=orphan"},
		{"50Gi", "storage.size=50G", "cannot shrink: set storage.size to 50Gi"},
		{"50Gi", "storage.className=fast", `set storage.className to ""`},
		{"1536Gi", "storage.size=1.5Ti", ""},
		{"1T", "storage.size=1000G", ""},
		{"1181116006400m", "storage.size=1.1Gi", ""},
	} {
		expectUpgrade(t, apiServer(t, `{"readyReplicas": 3}`, c.stored), c.values, c.want)
	}
}

func TestARestoreDoesNotStopARunningCluster(t *testing.T) {
	running := apiServer(t, `{"readyReplicas": 2}`, "50Gi")
	expectUpgrade(t, running, "restore.enabled=true,updateStrategy=OnDelete", "restore.enabled would stop them")
	expectUpgrade(t, apiServer(t, `{}`, "50Gi"), "restore.enabled=true", "")
}
