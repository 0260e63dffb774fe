package server

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/retry"
)

// maxTurnedAway is how many connections over their quota are held at a time. Each takes a file descriptor, so further
// ones are closed at once.
const maxTurnedAway = 256

// addressRate is the quota on new connections of an address (KIP-612).
type addressRate struct {
	connect func(netip.Addr) time.Duration // nil: there is none
	held    atomic.Int32
}

// LimitAddresses has connect asked about each new connection. If it gives a wait, the connection is held for as long,
// which slows down a client that tries again at once, and closed. It is called before Run.
func (s *Server) LimitAddresses(connect func(netip.Addr) time.Duration) { s.rate.connect = connect }

// turnsAway takes over a connection that is over the quota of its address. Nobody else waits for it.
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
		_ = accepted.Close() // nothing is owed on it
		s.rate.held.Add(-1)
	})
	return true
}
