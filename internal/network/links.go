package network

import (
	"math/rand/v2"
	"sync"
	"time"
)

// link is one direction between two hosts.
type link struct{ from, to string }

type linkState struct {
	cut   bool
	delay time.Duration
	loss  *loss // simulates packet loss; nil if the link has none
}

const (
	// The TCP retransmission timeouts of a fast network: firstTimeout for a connection's first packet, and laterTimeout
	// for the others. Each retry doubles the timeout, up to longestTimeout.
	firstTimeout   = time.Second
	laterTimeout   = 200 * time.Millisecond
	longestTimeout = 2 * time.Minute
)

// takes returns the transit time of one packet, including retransmissions. timeout is the initial retransmission
// timeout.
func (s linkState) takes(timeout time.Duration) time.Duration {
	took := s.delay
	for s.loss.next() {
		took += timeout
		timeout = min(2*timeout, longestTimeout)
	}
	return took
}

// loss decides which packets are lost.
type loss struct {
	share float64

	mu     sync.Mutex // guards the field below
	random *rand.Rand
}

func (l *loss) next() bool {
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.random.Float64() < l.share
}

// Partition drops all packets between two hosts until Heal. Connections stay open but receive nothing, not even a
// close. Written data is delivered after Heal, as TCP would retransmit it. Dials block until Heal or cancellation.
func (m *Memory) Partition(hostA, hostB string) {
	m.change(hostA, hostB, func(state *linkState) { state.cut = true })
}

// Cut drops all packets in one direction until Heal. Data in the other direction arrives but is not acknowledged, so
// its sender blocks when the buffer is full. Neither host can connect to the other.
func (m *Memory) Cut(from, to string) {
	m.changeLinks(func(state *linkState) { state.cut = true }, link{from, to})
}

// Heal restores traffic in both directions between two hosts after Partition or Cut.
func (m *Memory) Heal(hostA, hostB string) {
	m.change(hostA, hostB, func(state *linkState) { state.cut = false })
}

// Delay sets the one-way latency between two hosts for data sent from now on. Order is preserved.
func (m *Memory) Delay(hostA, hostB string, oneWay time.Duration) {
	m.change(hostA, hostB, func(state *linkState) { state.delay = oneWay })
}

// Lose drops a fraction of the packets between two hosts, chosen at random from seed. share is the fraction, and must
// be below 1. As in TCP, no data is lost: a dropped packet is retransmitted, and delays the packets behind it.
func (m *Memory) Lose(hostA, hostB string, share float64, seed uint64) {
	var lost *loss
	if share > 0 {
		lost = &loss{share: share, random: rand.New(rand.NewPCG(seed, 0))}
	}
	m.change(hostA, hostB, func(state *linkState) { state.loss = lost })
}

// Disconnect resets the connections between two hosts at once, and both ends notice.
func (m *Memory) Disconnect(hostA, hostB string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for p := range m.pipes {
		if p.links[0] == (link{hostA, hostB}) || p.links[1] == (link{hostA, hostB}) {
			p.reset()
		}
	}
}

func (m *Memory) change(hostA, hostB string, edit func(state *linkState)) {
	m.changeLinks(edit, link{hostA, hostB}, link{hostB, hostA})
}

func (m *Memory) changeLinks(edit func(state *linkState), links ...link) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, over := range links {
		state := m.links[over]
		edit(&state)
		m.links[over] = state
		for p := range m.pipes {
			p.setLink(over, state)
		}
	}
	m.tellDiallers()
}

// tellDiallers wakes blocked dials. The caller holds mu.
func (m *Memory) tellDiallers() {
	close(m.changed)
	m.changed = make(chan struct{})
}
