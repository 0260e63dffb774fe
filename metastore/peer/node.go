package peer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
)

const (
	// greetingTimeout bounds the handshake of a new connection.
	greetingTimeout = 5 * time.Second
	// maxConnections is the number of open connections at which a node rejects incoming connections and new outgoing call
	// connections. It allows a few each for a hundred nodes, and as many again for dead ones that are not detected yet.
	maxConnections = 1024
)

// Handler handles a call from another node. Only the text of an error reaches the caller.
type Handler func(ctx context.Context, from Identity, kind byte, request []byte) ([]byte, error)

// Options configure a Node.
type Options struct {
	Network  network.Network
	Listener net.Listener    // yields connections that begin with Magic; nil if the node has no controller listener
	Self     func() Identity // returns this node's current identity, which changes when it joins a cluster
	Handle   Handler
	Ping     byte // the call kind for pings; a ping has no body, and any response shows that the other node is alive
	// Address returns the address of the node that owns a metadata directory, or "" if that node can only be reached over
	// the reverse connections it opens.
	Address func(directory kafka.UUID) string
	// Unreachable is called when raft fails to connect to a node at its address; it may be nil.
	Unreachable func()
	Logger      *slog.Logger
}

// Node is this node's end of all connections between nodes of the quorum.
type Node struct {
	options Options
	ctx     context.Context // the context of all connections; cancelled by Close
	cancel  context.CancelFunc
	serving sync.WaitGroup
	offers  *offers
	raft    *stream
	notices notices

	mu     sync.Mutex // guards the fields below
	open   map[net.Conn]struct{}
	closed bool
	calls  map[target]*callConn

	contacts     map[kafka.BrokerID]*contact
	incoming     map[net.Conn]*contact // the incoming connections that are counted in contact.open
	disconnected chan struct{}         // closed and replaced when a node's last incoming connection ends
}

// New returns a Node. It accepts no connections until Run is called.
func New(options Options) *Node {
	ctx, cancel := context.WithCancel(context.Background())
	n := &Node{
		options: options, ctx: ctx, cancel: cancel, offers: newOffers(),
		notices: newNotices(options.Logger),
		open:    map[net.Conn]struct{}{}, calls: map[target]*callConn{},
		contacts: map[kafka.BrokerID]*contact{}, incoming: map[net.Conn]*contact{}, disconnected: make(chan struct{}),
	}
	n.raft = &stream{node: n, incoming: make(chan net.Conn), closed: make(chan struct{})}
	return n
}

// Run accepts connections until Close.
func (n *Node) Run() {
	defer n.serving.Wait()
	if n.options.Listener == nil {
		<-n.ctx.Done()
		return
	}
	for {
		conn, err := n.options.Listener.Accept()
		switch {
		case err == nil:
			if !n.spawn(conn, func() bool { return n.receive(conn) }) {
				_ = conn.Close()
			}
		case n.ctx.Err() != nil || errors.Is(err, net.ErrClosed):
			<-n.ctx.Done()
			return
		default: // out of descriptors, for example
			n.options.Logger.Warn("failed to accept connection from another node", "err", err)
			select {
			case <-time.After(time.Second):
			case <-n.ctx.Done():
			}
		}
	}
}

// Close closes the listener and all connections, which makes Run return.
func (n *Node) Close() {
	n.cancel()
	n.mu.Lock()
	n.closed = true
	conns := n.open
	n.open = map[net.Conn]struct{}{}
	n.mu.Unlock()
	if n.options.Listener != nil {
		_ = n.options.Listener.Close() // fails only if it is already closed
	}
	for conn := range conns {
		_ = conn.Close()
	}
}

// spawn runs serve in a goroutine, and then closes conn unless serve has handed it over. It returns false if the node
// is closed or at maxConnections.
func (n *Node) spawn(conn net.Conn, serve func() (handedOver bool)) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed || len(n.open) >= maxConnections {
		return false
	}
	n.open[conn] = struct{}{}
	n.serving.Go(func() {
		if !serve() {
			n.drop(conn)
		}
	})
	return true
}

// keep registers conn to be closed with the node. If the node is already closed, it closes conn and returns false.
func (n *Node) keep(conn net.Conn) bool {
	n.mu.Lock()
	if !n.closed {
		n.open[conn] = struct{}{}
		n.mu.Unlock()
		return true
	}
	n.mu.Unlock()
	_ = conn.Close()
	return false
}

func (n *Node) drop(conn net.Conn) {
	n.uncount(conn)
	n.mu.Lock()
	delete(n.open, conn)
	n.mu.Unlock()
	_ = conn.Close()
}

// owned wraps a connection that the Node tracks, so that the Node can close it at shutdown. Unless other is nil,
// reading data records that the other node was heard from.
type owned struct {
	net.Conn
	node  *Node
	other *contact
}

// Read implements net.Conn.
func (o owned) Read(p []byte) (int, error) {
	n, err := o.Conn.Read(p)
	if n > 0 {
		o.other.hear()
	}
	return n, err
}

// Close implements net.Conn.
func (o owned) Close() error {
	o.node.drop(o.Conn)
	return nil
}

// receive performs the handshake on an incoming connection. It then serves calls on it, hands it to raft, or holds it
// as a reverse connection. It returns true if raft now owns the connection.
func (n *Node) receive(conn net.Conn) (handedOver bool) {
	_ = conn.SetDeadline(time.Now().Add(greetingTimeout))
	p, err := readPreamble(conn)
	self := n.options.Self()
	reason, text := NotUnderstood, errVersion.Error()
	switch {
	case err == nil:
		reason, text = judge(self, p)
	case !errors.Is(err, errVersion):
		n.notices.dropped(conn.RemoteAddr(), err)
		return false
	}
	if _, err := conn.Write(encodeHandshakeResponse(self, reason, text)); err != nil {
		return false
	}
	if reason != accepted {
		n.notices.rejected(conn.RemoteAddr(), p.from, text)
		return false
	}
	_ = conn.SetDeadline(time.Time{})
	other := n.meet(p.from, conn)
	switch p.purpose {
	case purposeOffer:
		return n.offers.hold(p.from.Directory, conn)
	case purposeRaft:
		return n.raft.deliver(conn, other)
	}
	n.serveCalls(owned{Conn: conn, node: n, other: other}, p.from)
	return false
}

// Identify returns the identity of the node at an address. It always opens a new connection, because an existing one
// may lead to a node that no longer has that address.
func (n *Node) Identify(ctx context.Context, address string) (Identity, error) {
	conn, by, err := n.dial(ctx, address, preamble{purpose: purposeCall, from: n.options.Self()})
	if err == nil {
		_ = conn.Close() // only the handshake was needed
	}
	return by, err
}

// dial connects to another node and performs the handshake. It returns the connection and that node's identity.
func (n *Node) dial(ctx context.Context, address string, p preamble) (net.Conn, Identity, error) {
	ctx, cancel := context.WithTimeout(ctx, greetingTimeout)
	defer cancel()
	conn, err := n.options.Network.Dial(ctx, address)
	if err != nil {
		return nil, Identity{}, err
	}
	by, err := greet(ctx, conn, p)
	if err != nil {
		_ = conn.Close()
		return nil, by, fmt.Errorf("%s: %w", address, err)
	}
	return conn, by, nil
}

func greet(ctx context.Context, conn net.Conn, p preamble) (Identity, error) {
	deadline, _ := ctx.Deadline()
	_ = conn.SetDeadline(deadline)
	// Interrupt the handshake if ctx is canceled before its deadline.
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if _, err := conn.Write(p.encode()); err != nil {
		return Identity{}, err
	}
	by, err := readHandshakeResponse(conn)
	if err != nil {
		return by, err
	}
	if !stop() {
		return by, ctx.Err()
	}
	return by, conn.SetDeadline(time.Time{})
}
