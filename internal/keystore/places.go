package keystore

import (
	"context"
	"sync"
)

const (
	// maxHandshakes bounds those under way on a listener. Each holds up to 256 KiB of what its client has sent.
	maxHandshakes = 512
	// maxHandshakesOfHost keeps one address from taking all places. At 50 ms there and back it allows 1 280 a second.
	maxHandshakesOfHost = 64
)

// places bounds the handshakes that are under way.
type places struct {
	all chan struct{}

	mu    sync.Mutex // guards the field below; a leaf
	hosts map[string]*hostPlaces
}

type hostPlaces struct {
	taken chan struct{}
	users int // that have a place or wait for one
}

func newPlaces() places {
	return places{all: make(chan struct{}, maxHandshakes), hosts: map[string]*hostPlaces{}}
}

// enter waits for a place.
func (p *places) enter(ctx context.Context, host string) (leave func(), err error) {
	own := p.count(host, 1)
	select {
	case own <- struct{}{}:
		select {
		case p.all <- struct{}{}:
			return func() { <-p.all; <-own; p.count(host, -1) }, nil
		case <-ctx.Done():
			<-own
		}
	case <-ctx.Done():
	}
	p.count(host, -1)
	return nil, ctx.Err()
}

// count changes the number of users of a host's places, which are forgotten with the last one.
func (p *places) count(host string, change int) chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	own := p.hosts[host]
	if own == nil {
		own = &hostPlaces{taken: make(chan struct{}, maxHandshakesOfHost)}
		p.hosts[host] = own
	}
	if own.users += change; own.users == 0 {
		delete(p.hosts, host)
	}
	return own.taken
}
