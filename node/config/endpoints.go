package config

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// Endpoints returns the advertised address of each listener, given the bound addresses. On a single node, a listener
// without an advertised address gets an empty Host, so that each client is given the address it connected to. In a
// multi-broker cluster, every listener gets a host: see Listener.Endpoint. Set several if other brokers have joined a
// node that is configured as a single node.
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

// Endpoint returns a listener's advertised address, given its bound address. As in Kafka, the default is the listener's
// own host or, if that is empty or a wildcard, the machine's name (see MachineName). If machine is nil, a listener that
// is not advertised gets no host.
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

// Names is the subset of net.Resolver that MachineName uses.
type Names interface {
	LookupHost(ctx context.Context, host string) (addresses []string, err error)
	LookupAddr(ctx context.Context, address string) (names []string, err error)
}

// MachineName returns the canonical name of a host as Java does for Kafka: by a reverse lookup of its first address,
// preferring IPv4. If that name does not resolve back to the address, it returns the address.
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
