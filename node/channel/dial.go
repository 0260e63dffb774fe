package channel

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/node/config"
)

// ToBrokers returns a network that dials with the security protocol of the inter-broker listener.
func (c *Channels) ToBrokers(over network.Network, cfg config.Config) network.Network {
	for _, l := range cfg.Listeners {
		if l.Name == cfg.Quorum.BrokerListener {
			return c.dialer(over, l, cfg.SASL.ToBrokers)
		}
	}
	return over
}

// ToControllers returns a network that dials with the security protocol of the controller listener.
func (c *Channels) ToControllers(over network.Network, cfg config.Config) network.Network {
	secured := c.dialer(over, cfg.Quorum.ToControllers, cfg.SASL.ToControllers)
	if cfg.Authorization.Enabled || cfg.Quorum.ToControllers.TLS {
		return hinting{secured}
	}
	return secured
}

func (c *Channels) dialer(over network.Network, l config.Listener, as *login.Client) network.Network {
	if !l.TLS && !l.SASL {
		return over
	}
	return &dialer{Network: over, channels: c, listener: l, as: as}
}

type dialer struct {
	network.Network
	channels *Channels
	listener config.Listener
	as       *login.Client
}

// Dial implements network.Network. ctx also bounds the TLS handshake and SASL authentication.
func (d *dialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	t := d.channels.TLS(d.listener.Name)
	if d.listener.TLS && t == nil || d.listener.SASL && d.as == nil {
		return nil, fmt.Errorf("this node has no keys or credentials for %s on listener %s",
			d.listener.Protocol(), d.listener.Name)
	}
	socket, err := d.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	conn := socket
	if t != nil {
		var secured *tls.Conn
		if secured, err = t.store.Connect(ctx, socket, hostOf(address)); err == nil {
			conn = tlsConn{secured, t}
			t.watch(secured, func() { _ = socket.Close() })
		}
	}
	if err == nil && d.listener.SASL {
		err = d.as.LogIn(ctx, conn)
	}
	if err != nil {
		_ = conn.Close()
		if !errors.Is(ctx.Err(), context.Canceled) {
			d.channels.notices.warn("failed to establish a secure connection to another node",
				d.listener.Name, socket.RemoteAddr(), err)
		}
		return nil, fmt.Errorf("%s to %s: %w", d.listener.Protocol(), address, err)
	}
	return conn, nil
}

// tlsConn is a TLS connection between nodes. Callers must discard it after a write timeout, which corrupts the TLS
// state.
type tlsConn struct {
	*tls.Conn
	of *TLS
}

// Close implements net.Conn. It sends no close_notify, which could block for seconds. The framing detects truncation.
func (c tlsConn) Close() error {
	c.of.Forget(c.Conn)
	return c.NetConn().Close()
}
