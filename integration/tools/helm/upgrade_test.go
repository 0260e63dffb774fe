package helm

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// apiServer is as much of Kubernetes as a template needs to look up a StatefulSet of three pods.
func apiServer(t *testing.T, status string) (url string) {
	t.Helper()
	documents := map[string]string{
		"/version": `{"major": "1", "minor": "35", "gitVersion": "v1.35.0"}`,
		"/api":     `{"versions": ["v1"]}`,
		"/apis": `{"groups": [{"name": "apps", "versions": [{"groupVersion": "apps/v1", "version": "v1"}]},
			{"name": "policy", "versions": [{"groupVersion": "policy/v1", "version": "v1"}]}]}`,
		"/api/v1": `{"groupVersion": "v1", "resources": [{"name": "services", "kind": "Service", "namespaced": true},
			{"name": "serviceaccounts", "kind": "ServiceAccount", "namespaced": true}]}`,
		"/apis/policy/v1": `{"groupVersion": "policy/v1",
			"resources": [{"name": "poddisruptionbudgets", "kind": "PodDisruptionBudget", "namespaced": true}]}`,
		"/apis/apps/v1": `{"groupVersion": "apps/v1",
			"resources": [{"name": "statefulsets", "kind": "StatefulSet", "namespaced": true}]}`,
		"/apis/apps/v1/namespaces/logs/statefulsets/firn": `{"apiVersion": "apps/v1", "kind": "StatefulSet",
			"spec": {"replicas": 3}, "status": ` + status + `}`,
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
		_, err := template(t, "firn", "--is-upgrade", "--dry-run=server", "--kube-apiserver="+apiServer(t, c.status),
			"--disable-openapi-validation", "--set=rack.from=none,updateStrategy="+c.strategy)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s with %s: %v, want %q", c.strategy, c.status, err, c.want)
		}
	}
}
