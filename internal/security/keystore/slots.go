package keystore

import (
	"context"
	"sync"
)

const (
	// maxHandshakes limits the concurrent handshakes of a listener. Each buffers up to 256 KiB of client data.
	maxHandshakes = 512
	// maxHandshakesOfHost limits the concurrent handshakes of one client address, so that it cannot take all slots. With a
	// 50 ms round trip, it allows 1,280 handshakes per second.
	maxHandshakesOfHost = 64
)

// handshakeSlots limits concurrent handshakes.
type handshakeSlots struct {
	all chan struct{}

	mu    sync.Mutex // guards hosts; no other lock is acquired while it is held
	hosts map[string]*hostSlots
}

type hostSlots struct {
	taken chan struct{}
	users int // handshakes that hold or wait for a slot
}

func newHandshakeSlots() handshakeSlots {
	return handshakeSlots{all: make(chan struct{}, maxHandshakes), hosts: map[string]*hostSlots{}}
}

// enter waits for a handshake slot.
func (p *handshakeSlots) enter(ctx context.Context, host string) (leave func(), err error) {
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

// count adjusts the reference count of a host's semaphore and returns the semaphore. It deletes the entry at zero.
func (p *handshakeSlots) count(host string, change int) chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	own := p.hosts[host]
	if own == nil {
		own = &hostSlots{taken: make(chan struct{}, maxHandshakesOfHost)}
		p.hosts[host] = own
	}
	if own.users += change; own.users == 0 {
		delete(p.hosts, host)
	}
	return own.taken
}
