package network

import (
	"sync"
	"syscall"
	"time"
)

// bufferBytes is the number of unread or unacknowledged bytes in one direction at which writes block. It approximates
// the combined socket buffers of both ends of a loopback connection.
const bufferBytes = 256 << 10

// pipe is one in-memory connection, with a stream in each direction. Readers and writers wait on condition variables
// rather than channels, because a deadline, Close and Heal must all wake the same waiters.
type pipe struct {
	memory *Memory
	links  [2]link // links[i] leads to side i

	mu      sync.Mutex // guards the fields below
	states  [2]linkState
	sides   [2]side
	streams [2]stream // streams[i] flows to side i
}

// side is the state of one end of a connection.
type side struct {
	closed   bool
	finished bool          // CloseWrite was called
	peerGone bool          // the peer's close has arrived, so writes fail
	broken   syscall.Errno // ECONNRESET or ETIMEDOUT once the connection has failed, and otherwise 0
	vanished bool          // the host was powered off, so the side closed without notifying the peer
	// The host was powered off and on again and has lost the connection, so data sent to this side causes a reset.
	forgetful     bool
	readDeadline  deadline
	writeDeadline deadline
}

// stream holds the unread bytes for one side. A prefix of length arrived is readable, and the rest is in transit.
type stream struct {
	changed sync.Cond // signals new data, free space, or a state change of either side
	buffer  []byte
	start   int // the index of the first unread byte in buffer
	arrived int
	transit []packet
	ended   bool // the end of the stream has arrived
	// Bytes that are not in buffer but whose acknowledgement has not reached the sender; they count against bufferBytes.
	unheard int
}

// packet represents bytes, or the end of a stream, in transit. The bytes themselves are in stream.buffer.
type packet struct {
	at    time.Time // when it arrives
	bytes int
	end   ending
}

type ending int

const (
	endNone ending = iota
	endFinished
	endClosed
)

// newPipe makes a connection between two hosts. Called with Memory.mu held.
func newPipe(m *Memory, near, far string) *pipe {
	p := &pipe{memory: m, links: [2]link{{far, near}, {near, far}}}
	p.states = [2]linkState{m.links[p.links[0]], m.links[p.links[1]]}
	for i := range p.streams {
		p.streams[i].changed.L = &p.mu
	}
	return p
}

func (p *pipe) hostOf(side int) string { return p.links[side].to }

func (p *pipe) setLink(over link, state linkState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for to := range p.links {
		if p.links[to] != over {
			continue
		}
		p.states[to] = state
		if back := &p.streams[1-to]; !state.cut && !p.sides[1-to].vanished && back.unheard > 0 {
			back.unheard = 0
			p.wake()
		}
	}
	p.deliver()
}

// leave closes one side of the connection, and notifies the peer unless silently is set. The caller holds mu.
func (p *pipe) leave(side int, silently bool) {
	me := &p.sides[side]
	me.closed = true
	me.readDeadline.stop()
	me.writeDeadline.stop()
	if silently {
		p.vanish(side)
	} else {
		p.send(1-side, nil, endClosed)
	}
	p.wake()
}

// reset fails both sides of the connection with ECONNRESET, and discards all unread data.
func (p *pipe) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.sides {
		p.sides[i].broken = syscall.ECONNRESET
		p.streams[i].drop()
	}
	p.wake()
}

func (p *pipe) wake() {
	for i := range p.streams {
		p.streams[i].changed.Broadcast()
	}
}

// send puts data, or the end of the stream, in transit to a side. The caller holds mu.
func (p *pipe) send(to int, data []byte, end ending) {
	s := &p.streams[to]
	if p.sides[to].vanished {
		s.unheard += len(data)
		p.denyForgotten()
		return
	}
	s.put(data)
	now := time.Now()
	packet := packet{at: now.Add(p.states[to].takes(laterTimeout)), bytes: len(data), end: end}
	if n := len(s.transit); n > 0 && s.transit[n-1].at.After(packet.at) {
		packet.at = s.transit[n-1].at // packets arrive in the order in which they were sent
	}
	s.transit = append(s.transit, packet)
	if packet.at.After(now) {
		time.AfterFunc(packet.at.Sub(now), func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.deliver()
		})
	}
	p.deliver()
}

// deliver makes the packets whose arrival time has passed readable, unless their link is cut. The caller holds mu.
func (p *pipe) deliver() {
	now := time.Now()
	for to := range p.streams {
		s := &p.streams[to]
		due := 0
		for due < len(s.transit) && !p.states[to].cut && !s.transit[due].at.After(now) {
			packet := s.transit[due]
			s.arrived += packet.bytes
			s.ended = s.ended || packet.end != endNone
			p.sides[to].peerGone = p.sides[to].peerGone || packet.end == endClosed
			due++
		}
		if due > 0 {
			s.transit = append(s.transit[:0], s.transit[due:]...)
			p.wake()
		}
	}
	p.denyForgotten()
}

// put appends data to the buffer. If it does not fit, the unread bytes are first moved to the front.
func (s *stream) put(data []byte) {
	if s.start > 0 && len(s.buffer)+len(data) > cap(s.buffer) {
		s.buffer = append(s.buffer[:0], s.buffer[s.start:]...)
		s.start = 0
	}
	s.buffer = append(s.buffer, data...)
}

// take reads bytes that have arrived, and returns their number. heard is true if the acknowledgement can reach the
// sender. If it is false, the bytes still count against the sender's buffer space.
func (s *stream) take(into []byte, heard bool) int {
	n := copy(into, s.buffer[s.start:s.start+s.arrived])
	s.start += n
	s.arrived -= n
	if !heard {
		s.unheard += n
	}
	if s.start == len(s.buffer) {
		s.buffer, s.start = s.buffer[:0], 0
	}
	s.changed.Broadcast()
	return n
}

func (s *stream) space() int { return bufferBytes - (len(s.buffer) - s.start) - s.unheard }

func (s *stream) drop() { s.buffer, s.start, s.arrived, s.transit = nil, 0, 0, nil }

// deadline is a point in time after which waiting ends. Its timer only wakes the waiters; they compare times
// themselves, so a timer that fires for an older deadline does no harm.
type deadline struct {
	at    time.Time
	timer *time.Timer
}

func (d *deadline) passed() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

func (d *deadline) set(at time.Time, wake func()) {
	d.at = at
	d.stop()
	if at.IsZero() {
		return
	}
	if d.timer == nil {
		d.timer = time.AfterFunc(time.Until(at), wake)
		return
	}
	d.timer.Reset(time.Until(at))
}

func (d *deadline) stop() {
	if d.timer != nil {
		d.timer.Stop()
	}
}
