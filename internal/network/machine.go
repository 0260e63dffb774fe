package network

import (
	"syscall"
	"time"
)

// machine is the state of a simulated host. Kill and PowerOff increment life, which invalidates every Network that Host
// has returned for that host so far.
type machine struct {
	life int
	off  bool
}

const (
	// keepAlive is Go's default idle time before a TCP keep-alive probe, and the interval between probes.
	keepAlive = 15 * time.Second
	// silence is how long a connection survives when its keep-alive probes go unanswered.
	silence = 10 * keepAlive
)

// lives reports whether h is still valid: its host has not been killed or powered off since Host returned h. The caller
// holds mu.
func (m *Memory) lives(h *host) bool { return m.machines[h.name].life == h.life }

// Kill simulates kill -9 of a host's programs: its listeners disappear, and peers see its connections close. A
// restarted program needs a new Network from Host.
func (m *Memory) Kill(host string) { m.end(host, false) }

// PowerOff stops a host without closing its connections. Until PowerOn, peers receive nothing and dials block.
func (m *Memory) PowerOff(host string) { m.end(host, true) }

// PowerOn restarts a host, with no programs running. Its earlier connections are reset when their peers send data.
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

// end closes the sides of the connection that are on a host, and reports whether both sides are closed now.
func (p *pipe) end(host string, silently bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.sides {
		if p.hostOf(i) != host {
			continue
		}
		p.sides[i].forgetful = false // a host that is off sends no reset
		if !p.sides[i].closed {
			p.leave(i, silently)
		}
	}
	return p.sides[0].closed && p.sides[1].closed
}

// vanish ends a side without notifying its peer. Data in transit from it still arrives, unless the link is cut. The
// caller holds mu.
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

// comeBack handles the power-on of host, which lost this connection when it was powered off. The peer's side is reset:
// at once if the peer has unacknowledged data, and otherwise at its next write or keep-alive probe.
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

// denyForgotten resets a side that has sent data to a restarted host, which no longer has the connection. The caller
// holds mu.
func (p *pipe) denyForgotten() {
	for i := range p.sides {
		if p.sides[i].forgetful && p.streams[i].unheard > 0 && !p.states[0].cut && !p.states[1].cut {
			p.fail(1-i, syscall.ECONNRESET)
		}
	}
}

// fail marks one side of the connection as broken with err, unless it is already broken. The caller holds mu.
func (p *pipe) fail(side int, err syscall.Errno) {
	if p.sides[side].broken == 0 {
		p.sides[side].broken = err
		p.wake()
	}
}
