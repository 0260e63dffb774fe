package admin

import (
	"fmt"
	"net/http"
	"net/http/pprof"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
)

// plain returns a route whose handler needs no call.Caller and writes its own errors.
func plain(pattern string, permission call.Permission, handler http.HandlerFunc, description string) call.Route {
	return call.Route{
		Pattern: pattern, Permission: permission, Description: description,
		Handler: func(w http.ResponseWriter, r *http.Request, _ *call.Caller) error {
			handler(w, r)
			return nil
		},
	}
}

// Table returns the listener's routes: the built-in ones and, if Options.Metadata is set, Options.Routes. A listener
// with a Service does not use them.
func (s *Server) Table() []call.Route {
	metrics := plain("GET /metrics", call.Public, s.serveMetrics, "Returns the [metrics](metrics.md). If the API "+
		"requires authentication, series that name topics, groups or users need Describe on the cluster; see "+
		"`firn.http.metrics.auth`.")
	if s.options.Access.ClosedMetrics {
		metrics.Permission = call.DescribeCluster
	}
	routes := []call.Route{
		plain("GET /healthz", call.Public, s.healthz, "Liveness [probe](../guides/monitoring.md#probes): always 200."),
		plain("GET /readyz", call.Public, s.readyz, "Readiness probe: 200 while the node can serve clients, otherwise 503 "+
			"with the reason as text. With `replicas=in-sync`, its replicas must also have caught up since it started."),
	}
	if s.options.Metadata == nil {
		if metrics.Permission == call.Public { // authentication needs the metadata
			routes = append(routes, metrics)
		}
		return append(routes, plain("/", call.Public, s.notYet, ""))
	}
	routes = append(routes, metrics, plain("/", call.Public, s.notFound, ""),
		plain("GET "+view.PathSession, call.Public, s.whoAmI, "Returns the caller's [Session]."),
		plain("POST "+view.PathSession, call.Public, s.logIn,
			"Takes a [Login], sets the session cookie and returns the [Session]. Scripts do not need a session."),
		plain("DELETE "+view.PathSession, call.Public, s.logOut, "Ends the session and returns a [Session]."),
		plain("POST "+call.IcebergPath+"/v1/oauth/tokens", call.Public, s.issueToken, "Takes a user and a password as "+
			"OAuth2 client credentials, and returns a [token for the Iceberg catalog](../guides/query-engines.md#log-in)."),
	)
	routes = append(routes, s.options.Routes...)
	routes = append(routes, s.pageRoutes()...)
	if s.options.Profiles {
		const enabled = " Only with `firn.http.pprof=true`."
		routes = append(routes,
			plain("GET /debug/pprof/", call.AlterCluster, pprof.Index, "Lists and serves Go's profiles."+enabled),
			plain("GET /debug/pprof/profile", call.AlterCluster, pprof.Profile, "Records a CPU profile."+enabled),
			plain("GET /debug/pprof/symbol", call.AlterCluster, pprof.Symbol, "Resolves program counters."+enabled),
			plain("GET /debug/pprof/trace", call.AlterCluster, pprof.Trace, "Records an execution trace."+enabled),
		)
	}
	return routes
}

func (s *Server) routes() http.Handler {
	if s.options.Service != nil {
		return s.ownCluster(http.HandlerFunc(s.serveService))
	}
	mux := http.NewServeMux()
	for _, route := range s.Table() {
		mux.Handle(route.Pattern, s.admit(route))
	}
	return s.ownCluster(mux)
}

func (s *Server) notYet(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Retry-After", "1")
	s.reject(w, r, http.StatusServiceUnavailable, s.options.Ready())
}

func (s *Server) notFound(w http.ResponseWriter, r *http.Request) {
	s.reject(w, r, http.StatusNotFound, fmt.Errorf("no such route: %s %s", r.Method, r.URL.Path))
}
