package admin

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/access"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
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

// upkeep has a pin and a finding of topic cold, and counts what it is asked to do.
type upkeep struct {
	fakeCleaner
	acts int
}

func (u *upkeep) act() error                                              { u.acts++; return nil }
func (u *upkeep) Compact(context.Context, *image.Topic, []int32) error    { return u.act() }
func (u *upkeep) Verify(context.Context, []string, string) error          { return u.act() }
func (u *upkeep) StopVerifying(context.Context)                           { u.acts++ }
func (u *upkeep) Extend(context.Context, kafka.UUID, time.Duration) error { return u.act() }
func (u *upkeep) Unpin(context.Context, kafka.UUID) error                 { return u.act() }
func (u *upkeep) Garbage(context.Context, bool) (view.Garbage, error)     { return view.Garbage{}, u.act() }

func (u *upkeep) Verification(context.Context, kafka.BrokerID) (view.Verification, error) {
	return view.Verification{Topics: []string{"cold"}, Findings: []view.Finding{{Topic: "cold"}}}, nil
}

func (u *upkeep) Health(_ context.Context, seesTopic, seesGroup func(string) bool) (health view.Health) {
	if seesTopic("cold") || seesGroup("cold") {
		health.Summary = "cold"
	}
	return health
}

func (u *upkeep) Pin(context.Context, kafka.UUID, *image.Topic, []command.PartitionRange, time.Duration) (view.Pin, error) {
	return view.Pin{}, u.act()
}

func (u *upkeep) List() ([]view.PinStatus, error) {
	return []view.PinStatus{{ID: kafka.UUID{9}.Hex(), TopicID: kafka.UUID{1}.String()}}, nil
}

func serverWith(a Access) (*Server, *upkeep) {
	s, parts := newServer(&fakeMetadata{}, nil, true), &upkeep{fakeCleaner: fakeCleaner{missing: -1}}
	s.options.Access, s.options.Compaction, s.options.Tier, s.options.Pins = a, parts, parts, parts
	s.options.Health = parts
	return s, parts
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
	method, path, _ := strings.Cut(strings.NewReplacer("{topic}", "cold", "{id}", kafka.UUID{9}.Hex()).Replace(pattern), " ")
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

func closedRoutes(s *Server) []route {
	return slices.DeleteFunc(s.table(), func(r route) bool {
		return r.pattern == "/" || r.pattern == "GET /healthz" || r.pattern == "GET /readyz" ||
			strings.HasSuffix(r.pattern, view.PathSession)
	})
}

func TestS28NoCallIsServedWithoutALogin(t *testing.T) {
	for name, a := range map[string]Access{
		"ACLs":                       withRights(),
		"ACLs and no way to log in":  {Authorizer: withRights().Authorizer, ClosedMetrics: true},
		"a listener's users, no ACL": {Logins: everyone{}, Closed: true, ClosedMetrics: true},
	} {
		s, parts := serverWith(a)
		for _, route := range closedRoutes(s) {
			for user, password := range map[string]string{"": "", "root": "wrong"} {
				if got := callAs(s, route.pattern, user, password); got.Code != http.StatusUnauthorized || parts.acts > 0 {
					t.Errorf("%s: %s as %q: %d, %d acts", name, route.pattern, user, got.Code, parts.acts)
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
	served := map[string]string{ // any other route serves the operator alone
		"GET /metrics": "viewer operator", "GET /api/v1/tier": "viewer operator", "GET /api/v1/verify": "viewer operator",
		"GET /api/v1/garbage": "viewer operator", "GET /api/v1/pins": "viewer operator", "GET /api/v1/health": "viewer operator",
		"GET /api/v1/tier/{topic}": "reader", "GET /api/v1/compaction/{topic}": "reader", "POST /api/v1/pins": "reader",
		"POST /api/v1/pins/{id}": "reader operator", "DELETE /api/v1/pins/{id}": "reader operator",
	}
	s, parts := serverWith(withRights())
	for _, route := range closedRoutes(s) {
		for _, user := range []string{"nobody", "viewer", "reader", "operator"} {
			want := http.StatusForbidden
			if whom, listed := served[route.pattern]; strings.Contains(whom, user) || !listed && user == "operator" {
				want = http.StatusOK
			}
			parts.acts = 0
			if got := callAs(s, route.pattern, user, user+"'s"); got.Code != want || want != http.StatusOK && parts.acts > 0 {
				t.Errorf("%s as %s: %d, want %d; %d acts", route.pattern, user, got.Code, want, parts.acts)
			}
		}
	}
	if got := callAs(s, "GET /api/v1/tier/missing", "reader", ""); got.Code != http.StatusForbidden {
		t.Errorf("a caller without the right learns that a topic does not exist: %d", got.Code)
	}
}

func TestAnswersNameOnlyTopicsThatTheCallerMayDescribe(t *testing.T) {
	s, _ := serverWith(withRights())
	for _, pattern := range []string{"GET /api/v1/tier", "GET /api/v1/pins", "GET /api/v1/verify", "GET /api/v1/health", "POST /api/v1/pins/{id}"} {
		for user, sees := range map[string]bool{"root": true, "viewer": false} {
			if got := callAs(s, pattern, user, "").Body.String(); strings.Contains(got, "cold") != sees {
				t.Errorf("%s as %s: %s", pattern, user, got)
			}
		}
	}
}

func TestAListenerBeyondLoopbackOnlyReadsAndPins(t *testing.T) {
	s, parts := serverWith(Access{ReadOnly: true})
	for _, route := range closedRoutes(s) {
		parts.acts = 0
		got := callAs(s, route.pattern, "", "")
		if strings.HasPrefix(route.pattern, "GET") || strings.Contains(route.pattern, view.PathPins) {
			if got.Code != http.StatusOK {
				t.Errorf("%s: %d %s", route.pattern, got.Code, got.Body)
			}
		} else if got.Code != http.StatusForbidden || parts.acts > 0 || !strings.Contains(got.Body.String(), "firn.http.write") {
			t.Errorf("%s: %d %s, %d acts", route.pattern, got.Code, got.Body, parts.acts)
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
