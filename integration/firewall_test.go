//go:build integration

package integration

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/network"
)

// firewall drops what nodes send over connections to some addresses. Connections in the other direction, and those of
// clients, are not affected.
type firewall struct{ blocked sync.Map }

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
	conn, err := n.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return &firewalledConn{Conn: conn, firewall: n.firewall, address: address}, nil
}

type firewalledConn struct {
	net.Conn
	firewall *firewall
	address  string
}

// Write loses the bytes while the address is blocked. All protocols between nodes write whole messages, and close a
// connection whose response is overdue.
func (c *firewalledConn) Write(p []byte) (int, error) {
	if c.firewall.blocks(c.address) {
		return len(p), nil
	}
	return c.Conn.Write(p)
}
