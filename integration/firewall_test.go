//go:build integration

package integration

import (
	"context"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/firnlog/firn/internal/network"
)

// firewall drops what nodes send over connections to some addresses. Connections in the other direction, and those of
// clients, are not affected.
type firewall struct {
	blocked, refused sync.Map // by address
	open             sync.Map // of *firewalledConn
}

// refuse closes the connections of nodes to an address and refuses new ones, as a proxy does while it restarts.
func (f *firewall) refuse(address string, refused bool) {
	f.refused.Store(address, refused)
	for key := range f.open.Range {
		if conn := key.(*firewalledConn); refused && conn.address == address {
			conn.Close()
		}
	}
}

func (f *firewall) block(address string, blocked bool) { f.blocked.Store(address, blocked) }

func (f *firewall) blocks(address string) bool {
	blocked, _ := f.blocked.Load(address)
	return blocked == true
}

// firewalled is the network as a node sees it.
type firewalled struct {
	network.Network
	firewall *firewall
}

func (n firewalled) Dial(ctx context.Context, address string) (net.Conn, error) {
	for n.firewall.blocks(address) {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(time.Second): // the next SYN
		}
	}
	if refused, _ := n.firewall.refused.Load(address); refused == true {
		return nil, syscall.ECONNREFUSED
	}
	conn, err := n.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	opened := &firewalledConn{Conn: conn, firewall: n.firewall, address: address}
	n.firewall.open.Store(opened, nil)
	return opened, nil
}

type firewalledConn struct {
	net.Conn
	firewall *firewall
	address  string
}

func (c *firewalledConn) Close() error {
	c.firewall.open.Delete(c)
	return c.Conn.Close()
}

// Write loses the bytes while the address is blocked. All protocols between nodes write whole messages, and close a
// connection whose response is overdue.
func (c *firewalledConn) Write(p []byte) (int, error) {
	if c.firewall.blocks(c.address) {
		return len(p), nil
	}
	return c.Conn.Write(p)
}
