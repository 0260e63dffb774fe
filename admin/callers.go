package admin

import (
	"context"
	"net/http"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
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
	who := identityOf(r)
	holds := func() bool {
		return (who.holds == nil || who.holds()) && (!a.NeedsLogin() || s.checkCertificate(r) == nil)
	}
	return call.NewCaller(who.Who, call.Rules{
		NodeID: s.options.NodeID, Authorizer: a.Authorizer, Audit: a.Audit, Kafka: s.options.Kafka, ReadOnly: a.readOnly(),
	}, r.Pattern, holds)
}

// validityInterval is how long a call may continue after the credentials of its caller have become invalid.
const validityInterval = time.Second

// cancelWhenInvalid checks the credentials of a caller until ctx ends, and cancels the call once they are invalid.
func cancelWhenInvalid(ctx context.Context, cancel context.CancelFunc, c *call.Caller) {
	time.AfterFunc(validityInterval, func() {
		if ctx.Err() != nil || c.Valid() != nil {
			cancel()
			return
		}
		cancelWhenInvalid(ctx, cancel, c)
	})
}

func changes(r *http.Request) bool { return r.Method != http.MethodGet && r.Method != http.MethodHead }
