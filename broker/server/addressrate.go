package server

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/retry"
)

// maxTurnedAway limits how many connections are held open at a time to delay clients that exceed their connection rate
// quota. Each takes a file descriptor, so further ones are closed at once.
const maxTurnedAway = 256

// addressRate enforces the per-address quota on the connection creation rate (KIP-612).
type addressRate struct {
	connect func(netip.Addr) time.Duration // set by LimitAddresses; nil disables the quota
	held    atomic.Int32
}

// LimitAddresses sets the quota callback for new connections. If connect returns a delay, the connection is held for
// that long and then closed, which slows down clients that reconnect at once. Call it before Run.
func (s *Server) LimitAddresses(connect func(netip.Addr) time.Duration) { s.rate.connect = connect }

// turnsAway reports whether a connection exceeds its address's quota. If so, it delays and closes the connection
// without blocking the accept loop.
func (s *Server) turnsAway(ctx context.Context, l listener, accepted net.Conn, host string) bool {
	if s.rate.connect == nil {
		return false
	}
	address, err := netip.ParseAddr(host)
	if err != nil {
		return false
	}
	wait := s.rate.connect(address)
	if wait <= 0 {
		return false
	}
	s.metrics.rejected.Inc()
	s.warn("rejected connection", "remote", accepted.RemoteAddr().String(), "listener", l.name,
		"reason", "the address has exceeded its connection_creation_rate")
	if s.rate.held.Add(1) > maxTurnedAway {
		wait = 0
	}
	s.serving.Go(func() {
		_ = retry.Sleep(ctx, wait)
		_ = accepted.Close() // the error does not matter: nothing was written
		s.rate.held.Add(-1)
	})
	return true
}
