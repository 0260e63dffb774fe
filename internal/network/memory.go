package network

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"
)

const (
	defaultHost = "localhost"
	// firstEphemeralPort is the first automatically assigned port (RFC 6335).
	firstEphemeralPort = 49152
	lastPort           = 65535
)

// Memory is an in-process network. A host is created on the first use of its name. Host returns the Network for
// programs on a given host, and Memory itself is the Network of "localhost". To use it in a synctest bubble, create it
// in that bubble.
type Memory struct {
	mu        sync.Mutex // guards the fields below; taken before pipe.mu
	listeners map[endpoint]*listener
	links     map[link]linkState
	machines  map[string]machine
	pipes     map[*pipe]struct{}
	names     map[string][]string // the hosts that each name registered with Name resolves to
	nextPort  int
	changed   chan struct{} // closed and replaced when a link or host changes, to wake blocked dials
}

var _ Network = (*Memory)(nil)

// NewMemory returns a network without hosts, cuts or delays.
func NewMemory() *Memory {
	return &Memory{
		listeners: map[endpoint]*listener{},
		links:     map[link]linkState{},
		machines:  map[string]machine{},
		pipes:     map[*pipe]struct{}{},
		names:     map[string][]string{},
		nextPort:  firstEphemeralPort,
		changed:   make(chan struct{}),
	}
}

// Host returns the Network for a program that runs on the named host. Its listeners and outgoing connections use that
// host name, and loopback and wildcard addresses refer to that host. After Kill or PowerOff of the host, the Network
// can no longer listen or dial.
func (m *Memory) Host(name string) Network {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &host{memory: m, name: name, life: m.machines[name].life}
}

// Listen listens as the host "localhost".
func (m *Memory) Listen(ctx context.Context, address string) (net.Listener, error) {
	return m.Host(defaultHost).Listen(ctx, address)
}

// Dial connects from the host "localhost".
func (m *Memory) Dial(ctx context.Context, address string) (net.Conn, error) {
	return m.Host(defaultHost).Dial(ctx, address)
}

// LookupHost looks a name up as the host "localhost".
func (m *Memory) LookupHost(ctx context.Context, name string) ([]string, error) {
	return m.Host(defaultHost).LookupHost(ctx, name)
}

// Name makes LookupHost resolve a name to the given hosts, like a headless Kubernetes service. It replaces the previous
// list. The name itself cannot be dialled.
func (m *Memory) Name(name string, hosts ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.names[name] = hosts
}

// endpoint is the address of a listener or of one side of a connection. It implements net.Addr.
type endpoint struct {
	host string
	port int
}

func (e endpoint) Network() string { return "memory" }

func (e endpoint) String() string { return net.JoinHostPort(e.host, strconv.Itoa(e.port)) }

type host struct {
	memory *Memory
	name   string
	life   int // the value of machine.life when Memory.Host returned this host
}

// resolve parses a host:port address. It replaces a loopback or wildcard host with the name of h.
func (h *host) resolve(address string) (endpoint, error) {
	name, portText, err := net.SplitHostPort(address)
	if err != nil {
		return endpoint{}, err
	}
	port, err := strconv.Atoi(portText)
	if err != nil || port < 0 || port > lastPort {
		return endpoint{}, &net.AddrError{Err: "invalid port", Addr: address}
	}
	switch name {
	case "", "0.0.0.0", "::", "127.0.0.1", "::1", "localhost":
		name = h.name
	}
	return endpoint{host: name, port: port}, nil
}

// Listen implements Network. The listener's address always has the host's name, so that any host can dial it.
func (h *host) Listen(ctx context.Context, address string) (net.Listener, error) {
	l, err := h.listen(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", address, err)
	}
	return l, nil
}

func (h *host) listen(ctx context.Context, address string) (*listener, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	at, err := h.resolve(address)
	if err != nil {
		return nil, err
	}
	m := h.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case !m.lives(h):
		return nil, os.NewSyscallError("bind", syscall.ENETDOWN)
	case at.host != h.name:
		return nil, os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)
	case at.port == 0:
		at.port = m.freePort(at.host)
	case m.listeners[at] != nil:
		return nil, os.NewSyscallError("bind", syscall.EADDRINUSE)
	}
	l := newListener(m, at)
	m.listeners[at] = l
	return l, nil
}

// freePort picks a port on which a host does not listen. Called with mu held.
func (m *Memory) freePort(host string) int {
	for {
		port := m.nextPort
		m.nextPort++
		if m.nextPort > lastPort {
			m.nextPort = firstEphemeralPort
		}
		if m.listeners[endpoint{host, port}] == nil {
			return port
		}
	}
}

// Dial implements Network.
func (h *host) Dial(ctx context.Context, address string) (net.Conn, error) {
	to, err := h.resolve(address)
	if err == nil {
		err = h.reach(ctx, to.host)
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "memory", Addr: to, Err: err}
	}
	conn, err := h.connect(to)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "memory", Addr: to, Err: err}
	}
	return conn, nil
}

// reach simulates the TCP handshake by waiting for one round trip to the given host. It blocks while the link is cut or
// that host is powered off.
func (h *host) reach(ctx context.Context, to string) error {
	m := h.memory
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		m.mu.Lock()
		lives, changed := m.lives(h), m.changed
		there, back := m.links[link{h.name, to}], m.links[link{to, h.name}]
		lost := there.cut || back.cut || m.machines[to].off
		m.mu.Unlock()
		if !lives {
			return os.NewSyscallError("connect", syscall.ENETDOWN)
		}
		var arrived <-chan time.Time
		if !lost {
			takes := there.takes(firstTimeout) + back.takes(firstTimeout)
			if takes == 0 {
				return nil
			}
			arrived = time.After(takes)
		}
		select {
		case <-arrived:
			return nil
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (h *host) connect(to endpoint) (*conn, error) {
	m := h.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.listeners[to]
	switch {
	case !m.lives(h):
		return nil, os.NewSyscallError("connect", syscall.ENETDOWN)
	case l == nil:
		return nil, os.NewSyscallError("connect", syscall.ECONNREFUSED)
	}
	p := newPipe(m, h.name, to.host)
	local := endpoint{host: h.name, port: m.freePort(h.name)}
	near := &conn{pipe: p, side: 0, local: local, remote: to}
	far := &conn{pipe: p, side: 1, local: to, remote: local}
	if !l.offer(far) {
		return nil, os.NewSyscallError("connect", syscall.ECONNREFUSED)
	}
	m.pipes[p] = struct{}{}
	return near, nil
}

// LookupHost implements Network. A name that was not registered with Name resolves to itself.
func (h *host) LookupHost(_ context.Context, name string) ([]string, error) {
	h.memory.mu.Lock()
	defer h.memory.mu.Unlock()
	if hosts, shared := h.memory.names[name]; shared {
		return slices.Clone(hosts), nil
	}
	return []string{name}, nil
}

func (m *Memory) forget(p *pipe) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.pipes, p)
}

func (m *Memory) removeListener(l *listener) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.listeners, l.at)
}
