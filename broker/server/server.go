package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/memory"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/vfs"
)

// Dispatch handles one request. The connection's reader calls it for one request at a time, in order, so slow work
// should be deferred through the Reply's Wait and Finish. The request's Body is valid until Dispatch returns. ctx ends
// with the connection.
type Dispatch func(ctx context.Context, req *wire.Request) wire.Reply

// Network opens the server's listeners. It is TCP in production, and may be an in-memory network in tests.
type Network interface {
	Listen(ctx context.Context, address string) (net.Listener, error)
}

// Server accepts connections and serves them until its context ends.
type Server struct {
	logger         *slog.Logger
	logLimit       *limit.Log
	network        Network
	config         Config
	dispatch       Dispatch
	logins         *login.Service // nil unless RequireLogins was called
	metrics        *metrics
	pool           *wire.Pool
	slots          *connectionSlots
	pacer          *pacer
	rate           addressRate
	requests       *memory.Pool   // the memory budget for requests being read or handled
	responseMemory *memory.Pool   // the memory budget for unsent responses
	ofLogins       *memory.Pool   // memory for the requests of unauthenticated clients
	draining       chan struct{}  // closed when shutdown begins
	serving        sync.WaitGroup // all connections, including idle ones
	resting        resting
	// heavyResponseBytes counts the bytes of catch-up reads in unsent responses. They are limited separately, and not
	// charged to responseMemory.
	heavyResponseBytes atomic.Int64

	mu          sync.Mutex // guards the fields below
	listeners   []listener
	limits      ConnectionLimits // the current limits, which Listen applies to new listeners
	connections map[*connection]struct{}
	started     bool // Run has taken over the listeners
	closed      bool
}

type listener struct {
	net.Listener
	name   string
	door   *descriptorGuard
	tls    TLS // nil for plaintext
	limits *listenerLimits
}

// New returns a server. Call Listen and Run to start it.
func New(
	logger *slog.Logger, registry prometheus.Registerer, network Network, config Config, dispatch Dispatch,
) *Server {
	s := &Server{
		logger:         logger,
		logLimit:       &limit.Log{Lines: maxLinesPerSecond, Interval: time.Second},
		network:        network,
		config:         config,
		dispatch:       dispatch,
		pool:           wire.NewPool(config.MaxPooledBytes),
		slots:          newConnectionSlots(config.ConnectionLimits),
		pacer:          newPacer(config.MaxConnectionCreationRate),
		requests:       memory.NewPool(config.MaxInFlightBytes),
		responseMemory: memory.NewPool(config.MaxInFlightBytes),
		limits:         config.ConnectionLimits,
		draining:       make(chan struct{}),
		connections:    make(map[*connection]struct{}),
	}
	s.resting.resume = func(c *connection) { go s.serve(c) }
	s.metrics = newMetrics(registry, s)
	return s
}

// Listen opens a named listener and returns its address. Call it before Run. Until Run starts, new connections wait in
// the kernel's backlog.
func (s *Server) Listen(ctx context.Context, name, address string) (net.Addr, error) {
	opened, err := s.network.Listen(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("listen for %s on %s: %w", name, address, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.started {
		return nil, errors.Join(errors.New("the server is already started or closed"), opened.Close())
	}
	s.listeners = append(s.listeners, listener{
		Listener: opened, name: name, door: newDoorkeeper(s.logger, name, vfs.ShareOfFiles),
		limits: newListenerLimits(name, s.limits),
	})
	return opened.Addr(), nil
}

// SetConnectionLimits changes the connection limits. Existing connections stay open even if they exceed them.
func (s *Server) SetConnectionLimits(limits ConnectionLimits) {
	s.slots.change(limits)
	s.pacer.change(limits.MaxConnectionCreationRate)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limits = limits
	for _, l := range s.listeners {
		l.limits.change(limits)
	}
}

// Close closes the listeners. It is needed only if Run is never called, because Run closes them when it stops.
func (s *Server) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	var failures []error
	for _, l := range s.listeners {
		if err := l.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			failures = append(failures, err)
		}
	}
	return errors.Join(failures...)
}

// Run serves all listeners until ctx ends, and then stops gracefully: it stops accepting connections, and allows
// GracePeriod for requests in flight to finish and responses to be sent. It returns when all connections are closed.
func (s *Server) Run(ctx context.Context) error {
	// Connections get their own context, so that requests in flight can finish after ctx ends.
	connections, cut := context.WithCancel(context.WithoutCancel(ctx))
	defer cut()
	accepting, acceptContext := errgroup.WithContext(ctx)
	for _, l := range s.start() {
		accepting.Go(func() error { return s.accept(acceptContext, connections, l) })
	}
	<-acceptContext.Done()
	s.drain()
	err := accepting.Wait()
	grace := time.AfterFunc(s.config.GracePeriod, cut)
	defer grace.Stop()
	s.resting.end()
	s.serving.Wait()
	return err
}

// start returns the listeners, and makes further calls of Listen fail.
func (s *Server) start() []listener {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.started = true
	return s.listeners
}

// drain closes the listeners and tells every connection to read no further request.
func (s *Server) drain() {
	if err := s.Close(); err != nil {
		s.logger.Warn("failed to close listener", "err", err)
	}
	close(s.draining)
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.connections {
		c.stopReading()
	}
}

const (
	acceptBackoffMin = 5 * time.Millisecond
	acceptBackoffMax = time.Second // up to a second, because a shortage of file descriptors tends to last
)

// accept accepts connections on l until ctx ends. connections is the parent of their contexts. It retries errors such
// as a lack of file descriptors with a backoff, and fails only if the listener is closed unexpectedly.
func (s *Server) accept(ctx, connections context.Context, l listener) error {
	backoff := retry.Backoff{Min: acceptBackoffMin, Max: acceptBackoffMax}
	for {
		accepted, err := l.Accept()
		switch {
		case err == nil:
			backoff.Reset()
			if !l.door.admits(accepted) {
				s.metrics.acceptErrors.Inc()
				continue
			}
			if c := s.admit(ctx, connections, l, accepted); c != nil {
				go s.serve(c)
			}
			continue
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accept on %s: %w", l.name, err)
		}
		s.metrics.acceptErrors.Inc()
		wait := backoff.Next()
		if vfs.Shortage(err) {
			l.door.tell(err)
		} else {
			s.warn("failed to accept connection", "listener", l.name, "err", err, "retry_after", wait)
		}
		if retry.Sleep(ctx, wait) != nil {
			return nil
		}
	}
}

// admit waits for a connection slot and sets up the connection. It returns nil if the address exceeds its limit or
// quota, or if ctx has ended.
func (s *Server) admit(ctx, connections context.Context, l listener, accepted net.Conn) *connection {
	address := hostOf(accepted.RemoteAddr())
	if s.turnsAway(ctx, l, accepted, address) {
		return nil
	}
	if err := s.takeSlot(ctx, l.limits, address); err != nil {
		if errors.Is(err, errAddressFull) {
			s.metrics.rejected.Inc()
			s.warn("rejected connection", "remote", accepted.RemoteAddr().String(), "reason", err)
		}
		_ = accepted.Close() // the error does not matter: nothing was written
		return nil
	}
	c := newConnection(connections, s, l.name, accepted)
	c.address, c.limits = address, l.limits
	c.secure(l.tls)
	c.metrics.opened.Inc()
	c.metrics.open.Inc()
	s.serving.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.connections[c] = struct{}{}
	return c
}

// serve runs a connection until it is idle or closed. It releases the slot of a closed connection.
func (s *Server) serve(c *connection) {
	for !c.serve() {
		if s.resting.take(c, c.frames.active(time.Now()).Add(s.config.IdleTimeout)) {
			return
		}
	}
	defer s.serving.Done()
	c.endSession()
	s.releaseSlot(c.limits, c.address) // release the slot before the metrics report the connection as closed
	c.metrics.open.Dec()
	c.metrics.closed.Inc()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.connections, c)
}

// warn logs a rate-limited warning. Use it for events that clients can trigger at will.
func (s *Server) warn(message string, attributes ...any) {
	if allowed, suppressed := s.logLimit.Allow(); allowed {
		if suppressed > 0 {
			attributes = append(attributes, "similar_suppressed", suppressed)
		}
		s.logger.Warn(message, attributes...)
	}
}

// hostOf returns the host of an address without its port. It is the key for per-address connection limits.
func hostOf(address net.Addr) string {
	if tcp, ok := address.(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap().String()
	}
	host, _, err := net.SplitHostPort(address.String())
	if err != nil {
		return address.String()
	}
	return host
}
