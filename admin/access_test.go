package admin

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// everyone is a user whose password is its name and 's, and whose token is its name.
type everyone struct{}

func (everyone) CheckPassword(_ context.Context, _, name, password string) (string, error) {
	if password != name+"'s" {
		return "", errors.New("wrong")
	}
	return "User:" + name, nil
}

// handlers count how often they are called.
type handlers struct{ acts int }

// serverWith has a route of each permission.
func serverWith(a Access) (*Server, *handlers) {
	options, parts := newServer(&fakeMetadata{}, nil, true).options, &handlers{}
	act := call.JSON(func(r *http.Request, _ *call.Caller) (request view.PinRequest, err error) {
		parts.acts++
		if r.Method == http.MethodPost {
			err = call.Read(r, &request)
		}
		return request, err
	})
	options.Access, options.Routes = a, []call.Route{
		{Pattern: "GET " + view.PathTier, Permission: call.DescribeCluster, Handler: act},
		{Pattern: "GET " + view.PathTier + "/{topic}", Permission: call.ReadTopic, Handler: act},
		{Pattern: "POST " + view.PathGarbage, Permission: call.AlterCluster, Handler: act},
		{Pattern: "POST " + view.PathPins, Permission: call.ReadPinned, Handler: act},
		{Pattern: "POST " + view.PathTopics, Permission: call.CheckedByHandler, Handler: act},
	}
	return New(options), parts
}

// withRights knows a viewer and an operator of the cluster, a reader of topic cold, and root.
func withRights() Access {
	img := image.Empty()
	for _, rule := range []access.ACL{
		{Principal: "User:viewer", Operation: access.Describe, Resource: acl.Cluster(), Host: "*"},
		{Principal: "User:operator", Operation: access.Alter, Resource: acl.Cluster(), Host: "*"},
		{Principal: "User:reader", Operation: access.Read, Resource: acl.Topic("cold"), Host: "192.0.2.1"}, // httptest's
		{Principal: "User:nobody", Operation: access.Read, Resource: acl.Topic("cold"), Host: "192.0.2.2"},
	} {
		rule.Pattern, rule.Permission = access.Literal, access.Allow
		img = img.WithACL(rule)
	}
	policy := acl.Policy{Enabled: true, SuperUsers: []string{"User:root", access.Anonymous}}
	return Access{
		Logins: everyone{}, ClosedMetrics: true, ReadOnly: true,
		Authorizer: acl.NewAuthorizer(policy, func() *image.Image { return img }, nil),
	}
}

// callAs asks a route about topic cold. Its context has ended, so that no profile takes its time.
func callAs(s *Server, pattern, user, password string) *httptest.ResponseRecorder {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	method, path, _ := strings.Cut(strings.ReplaceAll(pattern, "{topic}", "cold"), " ")
	request := httptest.NewRequestWithContext(ctx, method, path, strings.NewReader(`{"topic":"cold"}`))
	if password != "" {
		request.SetBasicAuth(user, password)
	} else if user != "" {
		request.Header.Set("Authorization", "bearer "+user)
	}
	recorder := httptest.NewRecorder()
	s.routes().ServeHTTP(recorder, request)
	return recorder
}

func closedRoutes(s *Server) []call.Route {
	return slices.DeleteFunc(s.Table(), func(r call.Route) bool {
		return r.Pattern == "/" || r.Pattern == "GET /healthz" || r.Pattern == "GET /readyz" ||
			strings.HasSuffix(r.Pattern, view.PathSession) || r.Pattern == "POST /iceberg/v1/oauth/tokens" // the two logins
	})
}

// With an authorizer, the HTTP API requires authentication.
func TestNoCallIsServedWithoutALogin(t *testing.T) {
	for name, a := range map[string]Access{
		"ACLs":                       withRights(),
		"ACLs and no way to log in":  {Authorizer: withRights().Authorizer, ClosedMetrics: true},
		"a listener's users, no ACL": {Logins: everyone{}, Closed: true, ClosedMetrics: true},
	} {
		s, parts := serverWith(a)
		for _, route := range closedRoutes(s) {
			for user, password := range map[string]string{"": "", "root": "wrong"} {
				if got := callAs(s, route.Pattern, user, password); got.Code != http.StatusUnauthorized || parts.acts > 0 {
					t.Errorf("%s: %s as %q: %d, %d acts", name, route.Pattern, user, got.Code, parts.acts)
				}
			}
		}
		s.options.Access.ClosedMetrics = false
		for _, path := range []string{"/healthz", "/readyz", "/metrics"} {
			if status, _ := get(t, s, path); status != http.StatusOK {
				t.Errorf("%s: %s: %d", name, path, status)
			}
		}
	}
}

func TestEachRouteNeedsItsRight(t *testing.T) {
	served := map[string]string{ // any other call.Route serves the operator alone
		"GET /metrics": "viewer operator", "GET /api/v1/tier": "viewer operator", "GET /api/v1/tier/{topic}": "reader",
		"POST /api/v1/pins": "nobody viewer reader operator", "POST /api/v1/topics": "nobody viewer reader operator",
	}
	s, parts := serverWith(withRights())
	for _, route := range closedRoutes(s) {
		for _, user := range []string{"nobody", "viewer", "reader", "operator"} {
			want := http.StatusForbidden
			if whom, listed := served[route.Pattern]; strings.Contains(whom, user) || !listed && user == "operator" {
				want = http.StatusOK
			}
			parts.acts = 0
			if got := callAs(s, route.Pattern, user, user+"'s"); got.Code != want || want != http.StatusOK && parts.acts > 0 {
				t.Errorf("%s as %s: %d, want %d; %d acts", route.Pattern, user, got.Code, want, parts.acts)
			}
		}
	}
	if got := callAs(s, "GET /api/v1/tier/missing", "reader", ""); got.Code != http.StatusForbidden {
		t.Errorf("a caller without the right learns that a topic does not exist: %d", got.Code)
	}
}

func TestAListenerBeyondLoopbackOnlyReadsAndPins(t *testing.T) {
	s, parts := serverWith(Access{ReadOnly: true})
	for _, route := range closedRoutes(s) {
		parts.acts = 0
		got := callAs(s, route.Pattern, "", "")
		if strings.HasPrefix(route.Pattern, "GET") || strings.Contains(route.Pattern, view.PathPins) {
			if got.Code != http.StatusOK {
				t.Errorf("%s: %d %s", route.Pattern, got.Code, got.Body)
			}
		} else if got.Code != http.StatusForbidden || parts.acts > 0 || !strings.Contains(got.Body.String(), "firn.http.write") {
			t.Errorf("%s: %d %s, %d acts", route.Pattern, got.Code, got.Body, parts.acts)
		}
	}
}

func TestClosedMetricsStayClosedWhileTheNodeWaits(t *testing.T) {
	s := newServer(&fakeMetadata{}, errors.New("waits"), false)
	s.options.Metadata, s.options.Access.ClosedMetrics = nil, true
	if status, _ := get(t, s, "/metrics"); status != http.StatusServiceUnavailable {
		t.Errorf("status %d", status)
	}
}

func TestImpliedLoginsTakeNoPasswordFromAnotherMachineWithoutTLS(t *testing.T) {
	s, parts := serverWith(Access{Logins: everyone{}, Closed: true, Implied: true})
	got := callAs(s, "GET "+view.PathTier, "root", "root's")
	if got.Code != http.StatusUnauthorized || parts.acts > 0 || !strings.Contains(got.Body.String(), "firn.http.security.listener") {
		t.Errorf("%d %s", got.Code, got.Body)
	}
}
