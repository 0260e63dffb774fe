package admin

import (
	"net/http"

	"github.com/firnlog/firn/broker/admin/call"
	"github.com/firnlog/firn/broker/admin/view"
)

// consoleRoutes are those of sessions, and those that other packages serve.
func (s *Server) consoleRoutes() []route {
	routes := []route{
		{"GET " + view.PathSession, nothing, s.whoAmI},
		{"POST " + view.PathSession, nothing, s.logIn},
		{"DELETE " + view.PathSession, nothing, s.logOut},
	}
	for _, added := range s.options.Routes {
		routes = append(routes, route{added.Pattern, judgedByHandler, func(w http.ResponseWriter, r *http.Request) {
			if err := added.Handler(w, r, s.caller(r)); err != nil {
				s.fail(w, call.StatusOf(err), err)
			}
		}})
	}
	return routes
}

// caller is who has sent a request that was admitted.
func (s *Server) caller(r *http.Request) *call.Caller {
	a := &s.options.Access
	var holds func() bool
	if secret := s.secretOf(r); a.NeedsLogin() && a.Tickets != nil && r.Header.Get("Authorization") == "" {
		holds = func() bool { _, found := s.sessions.Find(secret); return found }
	}
	return call.NewCaller(callerOf(r), call.Rules{
		NodeID: s.options.NodeID, Authorizer: a.Authorizer, Audit: a.Audit, Kafka: s.options.Kafka, ReadOnly: a.readOnly(),
	}, r.Pattern, holds)
}

func changes(r *http.Request) bool { return r.Method != http.MethodGet && r.Method != http.MethodHead }
