package network

import (
	"syscall"
	"time"
)

// machine is a host that may end and begin again. Programs that ran on it before have lost the network.
type machine struct {
	life int
	off  bool
}

const (
	// keepAlive is after how long of silence Go's connections ask whether the other end is still there, and again.
	keepAlive = 15 * time.Second
	// silence is when they give it up.
	silence = 10 * keepAlive
)

// lives reports whether the program that has a view of the network still runs. Called with mu held.
func (m *Memory) lives(h *host) bool { return m.machines[h.name].life == h.life }

// Kill ends the programs on a host, as kill -9 does: its listeners are gone, and the other ends of its connections see
// them closed. Host gives the next program its view.
func (m *Memory) Kill(host string) { m.end(host, false) }

// PowerOff ends a host without a word. The other ends of its connections hear nothing, and new ones wait, until
// PowerOn.
func (m *Memory) PowerOff(host string) { m.end(host, true) }

// PowerOn brings a host back on which nothing runs. It knows nothing of earlier connections: their other ends are told
// so when they send something.
func (m *Memory) PowerOn(host string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	state := m.machines[host]
	state.off = false
	m.machines[host] = state
	for p := range m.pipes {
		p.comeBack(host)
	}
	m.tellDiallers()
}

func (m *Memory) end(host string, off bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	state := m.machines[host]
	state.life++
	state.off = state.off || off
	m.machines[host] = state
	for at, l := range m.listeners {
		if at.host == host {
			l.end()
			delete(m.listeners, at)
		}
	}
	for p := range m.pipes {
		if p.end(host, off) {
			delete(m.pipes, p)
		}
	}
	m.tellDiallers()
}

// end ends the sides that are on a host, and reports whether both are closed now.
func (p *pipe) end(host string, silently bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.sides {
		if p.hostOf(i) != host {
			continue
		}
		p.sides[i].forgetful = false // nothing answers
		if !p.sides[i].closed {
			p.leave(i, silently)
		}
	}
	return p.sides[0].closed && p.sides[1].closed
}

// vanish is how a side leaves without a word. What is on its way from it arrives, unless it would have to be sent
// again. Called with mu held.
func (p *pipe) vanish(side int) {
	p.sides[side].vanished = true
	if out := &p.streams[1-side]; p.states[1-side].cut {
		out.buffer = out.buffer[:out.start+out.arrived]
		out.transit = nil
	}
	in := &p.streams[side]
	in.unheard += len(in.buffer) - in.start - in.arrived
	in.drop()
	time.AfterFunc(silence, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.fail(1-side, syscall.ETIMEDOUT)
	})
}

// comeBack has the other end learn that a host knows nothing of the connection: at once if something waits for an
// answer, else when it asks whether the host is there.
func (p *pipe) comeBack(host string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.sides {
		if p.hostOf(i) != host || !p.sides[i].vanished {
			continue
		}
		p.sides[i].forgetful = true
		time.AfterFunc(keepAlive, func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.streams[i].unheard++
			p.deliver()
		})
	}
	p.deliver()
}

// denyForgotten resets a side that has sent something to a host which has forgotten the connection. Called with mu
// held.
func (p *pipe) denyForgotten() {
	for i := range p.sides {
		if p.sides[i].forgetful && p.streams[i].unheard > 0 && !p.states[0].cut && !p.states[1].cut {
			p.fail(1-i, syscall.ECONNRESET)
		}
	}
}

// fail ends the connection for one side. Called with mu held.
func (p *pipe) fail(side int, err syscall.Errno) {
	if p.sides[side].broken == 0 {
		p.sides[side].broken = err
		p.wake()
	}
}
