package network

import (
	"context"
	"net"
)

// Network makes stream connections between addresses of the form host:port.
type Network interface {
	// Listen returns a listener on address. Port 0 selects a free port, which the listener's Addr method reports.
	Listen(ctx context.Context, address string) (net.Listener, error)
	// Dial connects to a listener. The context bounds the dialling, not the connection.
	Dial(ctx context.Context, address string) (net.Conn, error)
	// LookupHost resolves a host name to addresses without ports.
	LookupHost(ctx context.Context, name string) (hosts []string, err error)
}

// TCP returns the operating system's network.
func TCP() Network { return tcp{} }

type tcp struct{}

func (tcp) Listen(ctx context.Context, address string) (net.Listener, error) {
	var config net.ListenConfig
	return config.Listen(ctx, "tcp", address)
}

func (tcp) Dial(ctx context.Context, address string) (net.Conn, error) {
	var dialer net.Dialer
	return dialer.DialContext(ctx, "tcp", address)
}

func (tcp) LookupHost(ctx context.Context, name string) ([]string, error) {
	return net.DefaultResolver.LookupHost(ctx, name)
}
