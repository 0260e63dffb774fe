package limit

import (
	"context"
	"sync"
)

// Gate is a resizable semaphore. It is safe for concurrent use.
type Gate struct {
	mu     sync.Mutex // guards the fields below
	width  int
	inside int
	opened chan struct{} // created when a caller finds no free slot; closed and cleared to wake the waiters
}

// NewGate returns a gate with width slots.
func NewGate(width int) *Gate { return &Gate{width: width} }

// Enter waits for a slot. It fails only if ctx ends first.
func (g *Gate) Enter(ctx context.Context) error {
	for {
		wait := g.try()
		if wait == nil {
			return nil
		}
		select {
		case <-wait:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// TryEnter takes a slot if one is free, and reports whether it did.
func (g *Gate) TryEnter() bool { return g.try() == nil }

// try takes a slot and returns nil, or returns a channel to wait on.
func (g *Gate) try() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.inside < g.width {
		g.inside++
		return nil
	}
	if g.opened == nil {
		g.opened = make(chan struct{})
	}
	return g.opened
}

// Leave releases a slot.
func (g *Gate) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inside--
	g.call()
}

// SetWidth changes the number of slots. Current holders keep theirs, even if they exceed the new width.
func (g *Gate) SetWidth(width int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.width = width
	g.call()
}

// call wakes the waiters if a slot is free. The caller holds mu.
func (g *Gate) call() {
	if g.opened != nil && g.inside < g.width {
		close(g.opened)
		g.opened = nil
	}
}
