package admin

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/pprof"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
)

// plain returns a route whose handler needs no call.Caller and writes its own errors.
func plain(pattern string, permission call.Permission, handler http.HandlerFunc) call.Route {
	return call.Route{
		Pattern: pattern, Permission: permission,
		Handler: func(w http.ResponseWriter, r *http.Request, _ *call.Caller) error {
			handler(w, r)
			return nil
		},
	}
}

// table lists all that the listener serves.
func (s *Server) table() []call.Route {
	metrics := plain("GET /metrics", call.Public, promhttp.HandlerFor(s.options.Gatherer, promhttp.HandlerOpts{
		ErrorHandling: promhttp.ContinueOnError, // one collector that fails must not hide what the others tell
		ErrorLog:      slog.NewLogLogger(s.options.Logger.Handler(), slog.LevelError),
	}).ServeHTTP)
	if s.options.Access.ClosedMetrics {
		metrics.Permission = call.DescribeCluster
	}
	routes := []call.Route{plain("GET /healthz", call.Public, s.healthz), plain("GET /readyz", call.Public, s.readyz)}
	if s.options.Metadata == nil {
		if metrics.Permission == call.Public { // users and rights are metadata
			routes = append(routes, metrics)
		}
		return append(routes, plain("/", call.Public, s.notYet))
	}
	routes = append(routes, metrics, plain("/", call.Public, s.notFound),
		plain("GET "+view.PathSession, call.Public, s.whoAmI),
		plain("POST "+view.PathSession, call.Public, s.logIn),
		plain("DELETE "+view.PathSession, call.Public, s.logOut),
	)
	routes = append(routes, s.options.Routes...)
	routes = append(routes, s.pageRoutes()...)
	if s.options.Profiles {
		routes = append(routes,
			plain("GET /debug/pprof/", call.AlterCluster, pprof.Index),
			plain("GET /debug/pprof/profile", call.AlterCluster, pprof.Profile),
			plain("GET /debug/pprof/symbol", call.AlterCluster, pprof.Symbol),
			plain("GET /debug/pprof/trace", call.AlterCluster, pprof.Trace),
		)
	}
	return routes
}

func (s *Server) routes() http.Handler {
	mux := http.NewServeMux()
	for _, route := range s.table() {
		mux.Handle(route.Pattern, s.admit(route))
	}
	return s.ownCluster(mux)
}

func (s *Server) notYet(w http.ResponseWriter, _ *http.Request) {
	s.fail(w, http.StatusServiceUnavailable, s.options.Ready())
}

func (s *Server) notFound(w http.ResponseWriter, r *http.Request) {
	s.fail(w, http.StatusNotFound, fmt.Errorf("no such route: %s %s", r.Method, r.URL.Path))
}
