package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// Metadata provides the current image of the cluster's metadata.
type Metadata interface {
	Image() *image.Image
}

// Options configure a Server.
type Options struct {
	Logger   *slog.Logger
	NodeID   kafka.BrokerID
	Gatherer prometheus.Gatherer
	// Metadata is nil while the node is waiting for the cluster's metadata. Such a server serves only metrics and health
	// probes.
	Metadata Metadata
	// Ready returns nil if the broker can serve clients, and otherwise the reason.
	Ready func() error
	// InSync returns an error if any of the broker's replicas has yet to catch up after startup. The field may be nil.
	InSync func() error
	// Console serves the files of the web console. Nil disables the console.
	Console http.Handler
	// Profiles mounts net/http/pprof (firn.http.pprof).
	Profiles bool
	// Hosts are the host names that the listener accepts, besides localhost and IP addresses.
	Hosts []string
	// Sites are the origins trusted to make cross-origin requests, each as HOST, or as HOST:PORT for a non-default port.
	Sites []string
	// Access configures authentication and authorization.
	Access Access
	// Routes are the routes supplied by other packages. Kafka executes the Kafka requests that their handlers make on
	// behalf of a caller.
	Routes []call.Route
	Kafka  call.Kafka
	// Service, if it is not nil, makes the listener serve a separate API, such as the schema registry, in place of all
	// routes.
	Service Service
}

// Server serves the HTTP listener.
type Server struct {
	options  Options
	server   http.Server
	sessions sessionStore
}

// headerTimeout limits the time to read a request header, so that a slow client cannot hold a connection forever.
const headerTimeout = 10 * time.Second

// idleTimeout is how long an idle connection stays open. It is long enough to reuse a connection between metrics
// scrapes.
const idleTimeout = 5 * time.Minute

const (
	// requestTimeout limits the wait for a body, which net/http reads even for a rejected request.
	requestTimeout = time.Minute
	// responseTimeout limits the time to write a response. A profile request adds its duration.
	responseTimeout = 10 * time.Minute
	// maxHeaderBytes limits the size of a request header. It allows for the largest bearer token, and for a query string
	// that names a thousand topics.
	maxHeaderBytes = 384 << 10
)

// New returns a Server. Call Run to start serving.
func New(options Options) *Server {
	s := &Server{options: options}
	s.server = http.Server{
		Handler: withOptionalTLS(s.guard(s.routes())), ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout,
		ReadTimeout: requestTimeout, WriteTimeout: responseTimeout, MaxHeaderBytes: maxHeaderBytes,
		ConnState: s.connState, ConnContext: connContext,
		ErrorLog: slog.NewLogLogger(options.Logger.Handler(), slog.LevelDebug),
	}
	return s
}

// Run serves the listener until ctx ends. Requests in progress then get a grace period, after which they are cancelled.
func (s *Server) Run(ctx context.Context, listener net.Listener) error {
	requests, cancelRequests := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelRequests()
	if s.options.Service != nil { // on shutdown, cancel a Service's requests at once: they may outlast the grace period
		requests = ctx
	}
	s.server.BaseContext = func(net.Listener) context.Context { return requests }
	stopped := make(chan error, 1)
	stop := context.AfterFunc(ctx, func() {
		grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), headerTimeout)
		defer cancel()
		err := s.server.Shutdown(grace)
		if errors.Is(err, context.DeadlineExceeded) {
			s.options.Logger.Warn("cancelling HTTP requests that have not finished during the shutdown")
			err = s.server.Close()
		}
		stopped <- err
	})
	err := s.server.Serve(s.secured(newLimitedListener(listener, s.options.Logger)))
	if !errors.Is(err, http.ErrServerClosed) {
		stop()
		return fmt.Errorf("serve HTTP on %s: %w", listener.Addr(), err)
	}
	return <-stopped
}

// healthz returns 200 as long as the process runs.
func (s *Server) healthz(w http.ResponseWriter, _ *http.Request) { writeText(w, http.StatusOK, "ok") }

// readyz returns 200 only while the broker can serve clients. With replicas=in-sync, it must also have caught up.
func (s *Server) readyz(w http.ResponseWriter, r *http.Request) {
	replicas, inSync := r.URL.Query()["replicas"]
	if inSync && (len(replicas) > 1 || replicas[0] != "in-sync") {
		writeText(w, http.StatusBadRequest, "the only valid value of replicas is in-sync")
		return
	}
	err := s.options.Ready()
	if err == nil && inSync && s.options.InSync != nil {
		err = s.options.InSync()
	}
	if err != nil {
		writeText(w, http.StatusServiceUnavailable, err.Error())
		return
	}
	writeText(w, http.StatusOK, "ready")
}

func writeText(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = fmt.Fprintln(w, text) // a write error cannot be reported to the client
}

func (s *Server) write(w http.ResponseWriter, status int, document any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	if err := json.NewEncoder(w).Encode(document); err != nil {
		s.options.Logger.Debug("failed to send HTTP response", "err", err)
	}
}

func (s *Server) fail(w http.ResponseWriter, status int, err error) {
	if s.options.Service != nil {
		s.options.Service.Fail(w, status, err)
		return
	}
	s.write(w, status, view.Error{Error: err.Error()})
}
