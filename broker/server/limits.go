package server

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/retry"
)

// connectionSlots counts and limits the open connections, in total and per address.
type connectionSlots struct {
	all *limit.Gate

	mu        sync.Mutex // guards the fields below
	limits    ConnectionLimits
	byAddress map[string]int
}

func newConnectionSlots(limits ConnectionLimits) *connectionSlots {
	return &connectionSlots{all: limit.NewGate(limits.MaxConnections), limits: limits, byAddress: make(map[string]int)}
}

// change applies new limits.
func (s *connectionSlots) change(limits ConnectionLimits) {
	s.mu.Lock()
	s.limits = limits
	s.mu.Unlock()
	s.all.SetWidth(limits.MaxConnections)
}

// errAddressFull means that an address has reached max.connections.per.ip or its override.
var errAddressFull = errors.New("the address has reached its connection limit")

// take counts a new connection from address, or returns errAddressFull at the limit. Call forget when the connection
// closes.
func (s *connectionSlots) take(address string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	limit, ok := s.limits.MaxConnectionsPerIPOverrides[address]
	if !ok {
		limit = s.limits.MaxConnectionsPerIP
	}
	if s.byAddress[address] >= limit {
		return errAddressFull
	}
	s.byAddress[address]++
	return nil
}

func (s *connectionSlots) forget(address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.byAddress[address]--
	if s.byAddress[address] <= 0 {
		delete(s.byAddress, address)
	}
}

// maxLinesPerSecond bounds the log lines that misbehaving clients cause.
const maxLinesPerSecond = 10

// pacer is a rate limiter that allows bursts of up to one second's worth.
type pacer struct {
	mu   sync.Mutex // guards the fields below
	rate int
	next time.Time // a virtual clock that each event advances by 1/rate seconds; it may not pass the current time
}

func newPacer(rate int) *pacer { return &pacer{rate: rate} }

// change sets a new rate.
func (p *pacer) change(rate int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rate = rate
}

// recheck is the longest that pacer.wait sleeps at a time, so that it notices a change of the rate.
const recheck = time.Second

// wait blocks until the rate allows one event, or ctx ends.
func (p *pacer) wait(ctx context.Context) error {
	for {
		wait := p.due(time.Now())
		if wait <= 0 {
			return nil
		}
		if retry.Sleep(ctx, min(wait, recheck)) != nil {
			return ctx.Err()
		}
	}
}

// due counts one event and returns 0, or returns how long to wait before retrying. A rate of 0 allows no events.
func (p *pacer) due(now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rate <= 0 {
		return recheck
	}
	if saved := now.Add(-time.Second); p.next.Before(saved) {
		p.next = saved
	}
	interval := time.Second / time.Duration(p.rate)
	if wait := p.next.Add(interval).Sub(now); wait > 0 {
		return wait
	}
	p.next = p.next.Add(interval)
	return 0
}
