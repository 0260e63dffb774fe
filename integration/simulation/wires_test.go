//go:build integration

package simulation

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// wires holds the faults of the network and the bucket. Several episodes may have the same line cut.
type wires struct {
	mu       sync.Mutex // guards the fields below
	cuts     map[[2]string]int
	rejected map[[2]string]int // pairs of hosts that cannot connect to each other
	blocked  map[string]int    // addresses that other nodes cannot connect to
	wrong    map[string]string // addresses that lead to another one
	outages  []*outage
}

// outage is a fault of the bucket.
type outage struct {
	node *node // nil: for all nodes
	rule objectstoretest.Rule
}

func hostOf(n *node) string {
	if n == nil {
		return clientHost
	}
	return n.host()
}

// cut drops all packets from one node to another until heal is called. nil stands for the clients.
func (a *actor) cut(from, to *node) (heal func()) {
	end := a.afflict(lineCut, from, to)
	a.countCut(hostOf(from), hostOf(to), 1)
	return func() {
		a.countCut(hostOf(from), hostOf(to), -1)
		end()
	}
}

func (s *simulation) countCut(from, to string, by int) {
	w := &s.wires
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cuts == nil {
		w.cuts = map[[2]string]int{}
	}
	if w.cuts[[2]string{from, to}] += by; w.cuts[[2]string{from, to}] > 0 {
		s.network.Cut(from, to)
		return
	}
	s.network.Heal(from, to)
	if w.cuts[[2]string{to, from}] > 0 {
		s.network.Cut(to, from)
	}
}

// sever cuts the line between two nodes in both directions.
func (a *actor) sever(one, other *node) (heal func()) {
	there, back := a.cut(one, other), a.cut(other, one)
	return func() { there(); back() }
}

// block counts a firewall rule that keeps other nodes from an address, or its removal.
func (w *wires) block(address string, by int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.blocked == nil {
		w.blocked = map[string]int{}
	}
	w.blocked[address] += by
}

func (w *wires) blocks(address string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.blocked[address] > 0
}

// reject resets the connections between two nodes, and refuses new ones until heal is called.
func (a *actor) reject(one, other *node) (heal func()) {
	count := func(by int) {
		w := &a.wires
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.rejected == nil {
			w.rejected = map[[2]string]int{}
		}
		w.rejected[[2]string{one.host(), other.host()}] += by
		w.rejected[[2]string{other.host(), one.host()}] += by
	}
	there, back := a.afflict(lineCut, one, other), a.afflict(lineCut, other, one)
	count(1)
	a.network.Disconnect(one.host(), other.host())
	return func() { count(-1); there(); back() }
}

func (w *wires) rejects(from *node, address string) bool {
	to, _, _ := net.SplitHostPort(address)
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rejected[[2]string{from.host(), to}] > 0
}

func (w *wires) misdirect(wrong map[string]string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wrong = wrong
}

// resolve returns where a connection to an address arrives.
func (w *wires) resolve(address string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return cmp.Or(w.wrong[address], address)
}

// breakBucket applies a rule to the requests of one node, or with nil of all, until repair is called.
func (a *actor) breakBucket(n *node, rule objectstoretest.Rule) (repair func()) {
	a.tracef("bucket rule %q", rule)
	end, added, w := a.afflict(bucketAway, n, nil), &outage{n, rule}, &a.wires
	w.mu.Lock()
	w.outages = append(w.outages, added)
	w.mu.Unlock()
	a.applyBucketFaults()
	return func() {
		w.mu.Lock()
		w.outages = slices.DeleteFunc(w.outages, func(o *outage) bool { return o == added })
		w.mu.Unlock()
		a.applyBucketFaults()
		end()
	}
}

func (s *simulation) applyBucketFaults() {
	s.wires.mu.Lock()
	defer s.wires.mu.Unlock()
	for _, n := range s.nodes() {
		var rules []objectstoretest.Rule
		for _, o := range s.wires.outages {
			if o.node == nil || o.node == n {
				rules = append(rules, o.rule)
			}
		}
		if _, p := n.current(); p != nil && !p.crashed.Load() {
			p.bucket.SetRules(rules...)
		}
	}
}

// nodeNetwork is the network as one process sees it: with its pauses, the firewall and outdated DNS records.
type nodeNetwork struct {
	network.Network
	process *process
}

func (n nodeNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	n.process.awaitResume()
	owner := n.process.owner
	address = owner.s.wires.resolve(address)
	c := &nodeConn{process: n.process}
	if address != owner.address() {
		c.address = address
	}
	for owner.s.wires.blocks(c.address) {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(time.Second): // the next SYN
		}
	}
	var err error
	if c.Conn, err = n.Network.Dial(ctx, address); err != nil {
		return nil, err
	}
	if owner.s.wires.rejects(owner, address) {
		_ = c.Conn.Close()
		return nil, syscall.ECONNREFUSED
	}
	return c, nil
}

func (n nodeNetwork) Listen(ctx context.Context, address string) (net.Listener, error) {
	listener, err := n.Network.Listen(ctx, address)
	if err != nil {
		return nil, err
	}
	return nodeListener{listener, n.process}, nil
}

type nodeListener struct {
	net.Listener
	process *process
}

func (l nodeListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.process.awaitResume()
	return &nodeConn{Conn: conn, process: l.process}, nil
}

type nodeConn struct {
	net.Conn
	process *process
	address string      // that was dialed on another host; otherwise empty
	dropped atomic.Bool // the firewall has dropped bytes
}

func (c *nodeConn) Read(into []byte) (int, error) {
	n, err := c.Conn.Read(into)
	c.process.awaitResume()
	return n, err
}

// Write drops the bytes while the firewall blocks the address. A connection that has lost bytes is reset afterwards.
func (c *nodeConn) Write(data []byte) (int, error) {
	c.process.awaitResume()
	switch {
	case c.address != "" && c.process.owner.s.wires.blocks(c.address):
		c.dropped.Store(true)
		return len(data), nil
	case c.dropped.Load():
		return 0, errors.Join(syscall.ECONNRESET, c.Conn.Close())
	}
	return c.Conn.Write(data)
}

func (c *nodeConn) Close() error {
	c.process.awaitResume()
	return c.Conn.Close()
}

func (c *nodeConn) CloseWrite() error {
	c.process.awaitResume()
	return c.Conn.(interface{ CloseWrite() error }).CloseWrite()
}
