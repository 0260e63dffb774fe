package server

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/retry"
)

// connectionSlots counts connections, in all and by address.
type connectionSlots struct {
	all *limit.Gate

	mu        sync.Mutex // guards the fields below
	limits    ConnectionLimits
	byAddress map[string]int
}

func newConnectionSlots(limits ConnectionLimits) *connectionSlots {
	return &connectionSlots{all: limit.NewGate(limits.MaxConnections), limits: limits, byAddress: make(map[string]int)}
}

// change takes over other limits.
func (s *connectionSlots) change(limits ConnectionLimits) {
	s.mu.Lock()
	s.limits = limits
	s.mu.Unlock()
	s.all.SetWidth(limits.MaxConnections)
}

// errAddressFull says that an address has as many connections as it may have.
var errAddressFull = errors.New("the address has reached its connection limit")

// take counts a connection of the address until forget, or fails with errAddressFull.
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
	if s.byAddress[address]--; s.byAddress[address] <= 0 {
		delete(s.byAddress, address)
	}
}

// maxLinesPerSecond bounds the log lines that misbehaving clients cause.
const maxLinesPerSecond = 10

// pacer bounds how often something is done a second, on an average over one second.
type pacer struct {
	mu   sync.Mutex // guards the fields below
	rate int
	next time.Time // when it may be done if nothing was saved up
}

func newPacer(rate int) *pacer { return &pacer{rate: rate} }

// change takes over another rate.
func (p *pacer) change(rate int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rate = rate
}

// recheck is how long a wait may be before the rate is looked at again, since it may have changed.
const recheck = time.Second

// wait waits until it may be done once, or ctx ends.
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

// due takes one turn, or tells how long to wait before asking again. A rate of 0 never has one.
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
