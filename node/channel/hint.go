package channel

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"

	"github.com/firnlog/firn/internal/network"
)

// hinting is a Network whose connections add a troubleshooting hint to the error if a controller disconnects before its
// first response. A controller sends no reason to a peer that it rejects.
type hinting struct{ network.Network }

// Dial implements network.Network.
func (h hinting) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := h.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return &hintingConn{Conn: conn}, nil
}

type hintingConn struct {
	net.Conn
	answered atomic.Bool
}

func (c *hintingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.answered.Store(true)
	}
	return n, c.hint(err)
}

func (c *hintingConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	return n, c.hint(err)
}

func (c *hintingConn) hint(err error) error {
	if err == nil || c.answered.Load() || errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	return fmt.Errorf("%w; if that node is running, its log has the reason: check that it trusts this node and lists it "+
		"in super.users", err)
}
