package peer

import (
	"errors"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// Contact describes the liveness of another node, as seen on its connections. The leader of the quorum exchanges
// frequent heartbeats with every node.
type Contact struct {
	// Heard is when the node last sent something; zero if it never has.
	Heard time.Time
	// Connected is set if a connection that the node opened to this node is still open, not counting reverse connections
	// that raft has taken. Such connections close when the node's process exits, and are not affected by a failed proxy in
	// front of its listeners.
	Connected bool
}

// contact is the state behind a Contact. A nil contact records nothing.
type contact struct {
	first time.Time
	heard atomic.Int64 // when the node was last heard from, in nanoseconds since first
	open  int          // number of open incoming connections; guarded by Node.mu
}

func (c *contact) hear() {
	if c != nil {
		c.heard.Store(int64(time.Since(c.first)))
	}
}

// Contact returns whether a node of this cluster is connected, and when it was last heard from.
func (n *Node) Contact(node kafka.BrokerID) Contact {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := n.contacts[node]
	if c == nil {
		return Contact{}
	}
	return Contact{Heard: c.first.Add(time.Duration(c.heard.Load())), Connected: c.open > 0}
}

// Disconnected returns a channel that is closed the next time that any node stops being Connected.
func (n *Node) Disconnected() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.disconnected
}

// meet records a completed handshake and returns the other node's contact, or nil if that node is not in this cluster.
// incoming is the connection if the other node opened it, and otherwise nil.
func (n *Node) meet(other Identity, incoming net.Conn) *contact {
	if other.Cluster.IsZero() || other.Cluster != n.options.Self().Cluster {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	c := n.contacts[other.Node]
	if c == nil {
		c = &contact{first: time.Now()}
		n.contacts[other.Node] = c
	}
	c.hear()
	if incoming != nil {
		n.incoming[incoming] = c
		c.open++
	}
	return c
}

// uncount removes an incoming connection from its contact's count of open connections. It returns that contact, or nil
// if conn was not counted.
func (n *Node) uncount(conn net.Conn) *contact {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := n.incoming[conn]
	if c == nil {
		return nil
	}
	delete(n.incoming, conn)
	c.open--
	if c.open == 0 {
		close(n.disconnected)
		n.disconnected = make(chan struct{})
	}
	return c
}

// Refused reports whether an error from opening a connection shows that no process serves the address. An immediate
// close counts, because a proxy without a backend accepts connections and then closes them. A timeout does not, since
// the process may just be busy.
func Refused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) ||
		errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}
