package server

import (
	"context"
	"math"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/limit"
)

// limitReminder is the minimum interval between a listener's warnings that new connections are waiting at a connection
// limit.
const limitReminder = time.Minute

// listenerLimits enforces one listener's limits on the number of connections and their creation rate.
type listenerLimits struct {
	name  string
	slots *limit.Gate
	pacer *pacer
	// exempt is set if the listener's connections do not count towards the broker-wide limits. It is set before Run.
	exempt bool
	logged time.Time // time of the last warning; owned by the accept loop
}

func newListenerLimits(name string, limits ConnectionLimits) *listenerLimits {
	l := &listenerLimits{name: name, slots: limit.NewGate(0), pacer: newPacer(0)}
	l.change(limits)
	return l
}

func (l *listenerLimits) change(limits ConnectionLimits) {
	own := func(byListener map[string]int) int {
		if limit, set := byListener[l.name]; set {
			return limit
		}
		return math.MaxInt32
	}
	l.slots.SetWidth(own(limits.MaxConnectionsPerListener))
	l.pacer.change(own(limits.MaxConnectionCreationRatePerListener))
}

// Exempt exempts the named inter-broker listener from MaxConnections and MaxConnectionCreationRate, so that clients of
// other listeners cannot keep brokers out (KIP-402). The per-listener and per-address limits still apply. Call it
// between Listen and Run.
func (s *Server) Exempt(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.listeners {
		if l.name == name {
			l.limits.exempt = true
		}
	}
}

// takeSlot counts a new connection, and waits while its listener or the broker is at a limit. It fails with
// errAddressFull or because ctx has ended.
func (s *Server) takeSlot(ctx context.Context, l *listenerLimits, address string) error {
	if err := l.pacer.wait(ctx); err != nil {
		return err
	}
	if !l.exempt {
		if err := s.pacer.wait(ctx); err != nil {
			return err
		}
	}
	if err := s.slots.take(address); err != nil {
		return err
	}
	err := s.enter(ctx, l, l.slots, address)
	if err == nil && !l.exempt {
		if err = s.enter(ctx, l, s.slots.all, address); err != nil {
			l.slots.Leave()
		}
	}
	if err != nil {
		s.slots.forget(address)
	}
	return err
}

// enter takes a slot of the listener or of the broker, and logs if the connection has to wait for it.
func (s *Server) enter(ctx context.Context, l *listenerLimits, slots *limit.Gate, address string) error {
	if slots.TryEnter() {
		return nil
	}
	if now := time.Now(); now.Sub(l.logged) >= limitReminder {
		l.logged = now
		setting := "max.connections"
		if slots == l.slots {
			setting = "listener.name." + strings.ToLower(l.name) + "." + setting
		}
		s.logger.Warn("connection limit reached; new connections wait until others close. Raise the limit, or close idle "+
			"clients. Brokers are exempt from max.connections only on a dedicated inter-broker listener",
			"listener", l.name, "setting", setting, "remote", address)
	}
	return slots.Enter(ctx)
}

// releaseSlot removes a connection from the counts that takeSlot added it to.
func (s *Server) releaseSlot(l *listenerLimits, address string) {
	if !l.exempt {
		s.slots.all.Leave()
	}
	l.slots.Leave()
	s.slots.forget(address)
}
