package testbed

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/firnlog/firn/internal/network"
)

// Firewall drops what nodes send over connections to some addresses. Connections in the other direction, and those of
// clients, are not affected.
type Firewall struct {
	blocked, refused sync.Map // by address
	open             sync.Map // of *firewalledConn
}

// Refuse closes the connections of nodes to an address and refuses new ones, as a proxy does while it restarts.
func (f *Firewall) Refuse(address string, refused bool) {
	f.refused.Store(address, refused)
	for key := range f.open.Range {
		if conn := key.(*firewalledConn); refused && conn.address == address {
			_ = conn.Close()
		}
	}
}

// Block starts or stops dropping the traffic to an address.
func (f *Firewall) Block(address string, blocked bool) { f.blocked.Store(address, blocked) }

func (f *Firewall) blocks(address string) bool {
	blocked, _ := f.blocked.Load(address)
	return blocked == true
}

// firewalled is the network as a node sees it.
type firewalled struct {
	network.Network
	firewall *Firewall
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
	firewall *Firewall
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

// staleNames is a network that resolves some names to wrong addresses.
type staleNames struct {
	network.Network
	wrong *atomic.Pointer[map[string]string]
}

// Dial implements network.Network.
func (n staleNames) Dial(ctx context.Context, address string) (net.Conn, error) {
	if wrong := n.wrong.Load(); wrong != nil && (*wrong)[address] != "" {
		address = (*wrong)[address]
	}
	return n.Network.Dial(ctx, address)
}
