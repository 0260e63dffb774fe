package peer

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/kafka"
)

// DirectoryAddress returns a node's address in raft's configuration, which is the id of its metadata directory. A voter
// that lost its disk therefore counts as a different server, even with the same node id and host.
func DirectoryAddress(directory kafka.UUID) raft.ServerAddress {
	return raft.ServerAddress(directory.String())
}

// stream implements raft.StreamLayer over a Node's connections.
type stream struct {
	node     *Node
	incoming chan net.Conn
	closed   chan struct{}
	once     sync.Once
}

var _ raft.StreamLayer = (*stream)(nil)

// Raft returns the stream layer for raft. It dials addresses from DirectoryAddress.
func (n *Node) Raft() raft.StreamLayer { return n.raft }

// deliver queues a connection for Accept, and reports whether it was taken. It gives up after greetingTimeout, as
// happens if raft is not running yet.
func (s *stream) deliver(conn net.Conn, other *contact) (handedOver bool) {
	timer := time.NewTimer(greetingTimeout)
	defer timer.Stop()
	select {
	case s.incoming <- owned{Conn: conn, node: s.node, other: other}:
		return true
	case <-timer.C:
	case <-s.closed:
	case <-s.node.ctx.Done():
	}
	return false
}

// Accept implements net.Listener.
func (s *stream) Accept() (net.Conn, error) {
	select {
	case conn := <-s.incoming:
		return conn, nil
	case <-s.closed:
	case <-s.node.ctx.Done():
	}
	return nil, net.ErrClosed
}

// Close implements net.Listener. The connections are closed with the node.
func (s *stream) Close() error {
	s.once.Do(func() { close(s.closed) })
	return nil
}

// Addr implements net.Listener: it is the address of this node in raft's configuration.
func (s *stream) Addr() net.Addr { return directoryAddr(s.node.options.Self().Directory) }

type directoryAddr kafka.UUID

func (directoryAddr) Network() string  { return "firn" }
func (a directoryAddr) String() string { return kafka.UUID(a).String() }

// Dial implements raft.StreamLayer. For a node without a known address, it uses a reverse connection that the node has
// opened.
func (s *stream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	directory, err := kafka.ParseUUID(string(address))
	if err != nil {
		return nil, fmt.Errorf("the address of a raft server is not a directory id: %w", err)
	}
	ctx, cancel := context.WithTimeout(s.node.ctx, timeout)
	defer cancel()
	self := s.node.options.Self()
	var conn net.Conn
	var by Identity
	if address := s.node.options.Address(directory); address != "" {
		conn, by, err = s.node.dial(ctx, address, preamble{purpose: purposeRaft, from: self, to: directory})
	} else {
		return s.node.offers.take(ctx, s.node, directory)
	}
	if err != nil {
		if s.node.options.Unreachable != nil {
			s.node.options.Unreachable()
		}
		return nil, err
	}
	if !s.node.keep(conn) {
		return nil, net.ErrClosed
	}
	return owned{Conn: conn, node: s.node, other: s.node.meet(by, nil)}, nil
}
