package admin

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/pprof"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/firnlog/firn/admin/view"
)

// need is what a route asks of its caller. A route that names nothing asks for the most.
type need int

const (
	changeCluster   need = iota // Alter on the cluster; without a login, only where Access.ReadOnly is off
	profileNode                 // Alter on the cluster, though nothing changes
	describeCluster             // Describe on the cluster
	readTopic                   // Read on the topic in the path
	readPinned                  // Read on the topic of a pin, which only the handler finds out
	judgedByHandler             // a login; for changes also that Access.ReadOnly is off
	nothing                     // not even a login
)

// route is one call of the listener.
type route struct {
	pattern string
	need    need
	handler http.HandlerFunc
}

// table lists all that the listener serves.
func (s *Server) table() []route {
	metrics := route{"GET /metrics", nothing, promhttp.HandlerFor(s.options.Gatherer, promhttp.HandlerOpts{
		ErrorHandling: promhttp.ContinueOnError, // one collector that fails must not hide what the others tell
		ErrorLog:      slog.NewLogLogger(s.options.Logger.Handler(), slog.LevelError),
	}).ServeHTTP}
	if s.options.Access.ClosedMetrics {
		metrics.need = describeCluster
	}
	routes := []route{{"GET /healthz", nothing, s.healthz}, {"GET /readyz", nothing, s.readyz}}
	if s.options.Metadata == nil {
		if metrics.need == nothing { // users and rights are metadata
			routes = append(routes, metrics)
		}
		return append(routes, route{"/", nothing, s.notYet})
	}
	routes = append(routes, []route{
		metrics,
		{"GET " + view.PathHealth, describeCluster, s.health},
		{"GET " + view.PathTier, describeCluster, s.tierStatus},
		{"GET " + view.PathTier + "/{topic}", readTopic, s.tierObjects},
		{"GET " + view.PathCompaction + "/{topic}", readTopic, s.compaction},
		{"POST " + view.PathCompaction + "/{topic}", changeCluster, s.compaction},
		{"GET " + view.PathVerify, describeCluster, s.verification},
		{"POST " + view.PathVerify, changeCluster, s.verify},
		{"DELETE " + view.PathVerify, changeCluster, s.stopVerifying},
		{"GET " + view.PathGarbage, describeCluster, s.garbage},
		{"POST " + view.PathGarbage, changeCluster, s.garbage},
		{"GET " + view.PathPins, describeCluster, s.pins},
		{"POST " + view.PathPins, readPinned, s.pin},
		{"POST " + view.PathPins + "/{id}", readPinned, s.extendPin},
		{"DELETE " + view.PathPins + "/{id}", readPinned, s.endPin},
		{"/", nothing, s.notFound},
	}...)
	routes = append(routes, s.consoleRoutes()...)
	routes = append(routes, s.pageRoutes()...)
	if s.options.Profiles {
		routes = append(routes, []route{
			{"GET /debug/pprof/", profileNode, pprof.Index},
			{"GET /debug/pprof/profile", profileNode, pprof.Profile},
			{"GET /debug/pprof/symbol", profileNode, pprof.Symbol},
			{"GET /debug/pprof/trace", profileNode, pprof.Trace},
		}...)
	}
	return routes
}

func (s *Server) routes() http.Handler {
	mux := http.NewServeMux()
	for _, route := range s.table() {
		mux.Handle(route.pattern, s.admit(route))
	}
	return s.ownCluster(mux)
}

func (s *Server) notYet(w http.ResponseWriter, _ *http.Request) {
	s.fail(w, http.StatusServiceUnavailable, s.options.Ready())
}

func (s *Server) notFound(w http.ResponseWriter, r *http.Request) {
	s.fail(w, http.StatusNotFound, fmt.Errorf("there is nothing at %s %s", r.Method, r.URL.Path))
}
