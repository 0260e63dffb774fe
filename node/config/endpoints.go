package config

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// Endpoints returns what clients are told of each of Listeners, given the addresses on which they listen. Where nothing
// is advertised, the broker of a single node tells each client the host that it has reached: Host is empty. Several
// brokers tell clients of each other, so each must have a host: Endpoint finds it. several says that there are other
// brokers although the settings name none.
func (c Config) Endpoints(listening []net.Addr, several bool, machine func() (string, error)) ([]HostPort, error) {
	endpoints := make([]HostPort, len(c.Listeners))
	for i, listener := range c.Listeners {
		named := machine
		if c.Alone() && !several && listener.Advertised == nil {
			named = nil
		}
		var err error
		if endpoints[i], err = listener.Endpoint(listening[i], named); err != nil { //nolint:gosec // one address each
			return nil, err
		}
	}
	return endpoints, nil
}

// Endpoint returns what others are told of a listener, given the address on which it listens: what is advertised, else,
// as in Kafka, the listener's own host. If that is empty or a wildcard, it is the name of the machine, for which see
// MachineName. Without machine, a listener that is not advertised has no host.
func (l Listener) Endpoint(listening net.Addr, machine func() (string, error)) (HostPort, error) {
	var told HostPort
	if l.Advertised != nil {
		told = *l.Advertised
	} else if machine != nil {
		told.Host = hostOf(l.Address)
	}
	if told.Port == 0 {
		port, err := strconv.ParseUint(portOf(listening.String()), 10, 16)
		if err != nil {
			return HostPort{}, fmt.Errorf("listener %s listens on %s, which has no port: %w", l.Name, listening, err)
		}
		told.Port = int32(port)
	}
	if machine != nil && (told.Host == "" || unspecified(told.Host)) {
		var err error
		if told.Host, err = machine(); err != nil {
			return HostPort{}, fmt.Errorf("listener %s must be advertised to other machines, but this machine's name cannot "+
				"be determined: add %s://HOST:%d to advertised.listeners (%w)", l.Name, l.Name, told.Port, err)
		}
	}
	return told, nil
}

// Names finds names and addresses, as a net.Resolver does.
type Names interface {
	LookupHost(ctx context.Context, host string) (addresses []string, err error)
	LookupAddr(ctx context.Context, address string) (names []string, err error)
}

// MachineName returns the name by which other machines know the one called hostname, as Java finds it for Kafka: its
// first address, IPv4 if it has one, leads to a name. If that does not lead back, the address is all there is to tell.
func MachineName(ctx context.Context, hostname string, names Names) (string, error) {
	addresses, err := names.LookupHost(ctx, hostname)
	if err != nil {
		return "", err
	}
	if len(addresses) == 0 {
		return "", fmt.Errorf("%s has no address", hostname)
	}
	address := addresses[max(0, slices.IndexFunc(addresses, func(a string) bool { return !strings.Contains(a, ":") }))]
	found, err := names.LookupAddr(ctx, address)
	if err != nil || len(found) == 0 {
		return address, nil
	}
	name := strings.TrimSuffix(found[0], ".")
	if back, err := names.LookupHost(ctx, name); err != nil || !slices.Contains(back, address) {
		return address, nil
	}
	return name, nil
}
