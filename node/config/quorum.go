package config

import (
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// Quorum says which nodes agree on the metadata of the cluster, and what part this one has in it.
type Quorum struct {
	// Roles are what this node does (process.roles, both). A node that names no controller is its own.
	Roles Roles
	// Voters are the nodes that vote on the metadata (controller.quorum.voters, none).
	Voters []Voter
	// Servers are HOST:PORT of controllers that know who votes (controller.quorum.bootstrap.servers, none). Where there
	// are Voters, these count.
	Servers []string
	// AutoJoin has a controller with Servers make itself a voter when it starts (controller.quorum.auto.join.enable,
	// false).
	AutoJoin bool
	// Listener is where other nodes reach this one's controller: the first of controller.listener.names that is among
	// listeners, nil without. Its Advertised address is that of advertised.listeners, else the node's own among Voters,
	// else nil. See Config.ControllerListener, which reports whether to open it.
	Listener *Listener
	// ToControllers has name and protocol of the listener over which this node reaches controllers: the first of
	// controller.listener.names. It is zero where that is PLAINTEXT.
	ToControllers Listener
	// BrokerListener names the listener over which brokers reach each other (inter.broker.listener.name, PLAINTEXT).
	BrokerListener string
	// HeartbeatInterval is the time between two heartbeats of a broker (broker.heartbeat.interval.ms, 2 s).
	HeartbeatInterval time.Duration
	// SessionTimeout is the time without a heartbeat after which the controller fences a broker
	// (broker.session.timeout.ms, 9 s).
	SessionTimeout time.Duration
	// EarlyFailOver replaces dead and silent nodes before their timeouts (firn.early.failover.enable, true).
	EarlyFailOver bool
	// BalanceLeaders has leadership go back to preferred replicas (auto.leader.rebalance.enable, true).
	BalanceLeaders bool
	// BalanceInterval is the time between two looks at that (leader.imbalance.check.interval.seconds, 300 s).
	BalanceInterval time.Duration
}

// Roles are the parts that a node can have in a cluster.
type Roles struct {
	// Broker serves clients and keeps records, Controller votes on the metadata.
	Broker, Controller bool
}

// Voter is a node that votes on the metadata.
type Voter struct {
	ID kafka.BrokerID
	// Address is HOST:PORT of its controller listener.
	Address string
}

// Alone reports whether the settings count on no other node. Such a node asks nobody before it begins a cluster.
func (c Config) Alone() bool {
	q := c.Quorum
	switch {
	case !q.Roles.Broker || !q.Roles.Controller:
		return false
	case len(q.Voters) > 0:
		return len(q.Voters) == 1 && q.Voters[0].ID == c.NodeID
	case len(q.Servers) == 1:
		return c.leadsHere(q.Servers[0])
	}
	return len(q.Servers) == 0
}

// OwnServer returns the address at which other nodes reach this controller, if controller.quorum.bootstrap.servers has
// one entry and that is an address of this node; else "".
func (c Config) OwnServer() string {
	q := c.Quorum
	switch {
	case q.Listener == nil || len(q.Voters) > 0 || len(q.Servers) != 1 || !c.leadsHere(q.Servers[0]):
		return ""
	case q.Listener.Advertised != nil:
		return q.Listener.Advertised.String()
	}
	return q.Servers[0]
}

// JoinsVoters reports whether the node makes itself a voter of the cluster that it finds.
func (c Config) JoinsVoters() bool {
	q := c.Quorum
	return q.AutoJoin && q.Roles.Controller && q.Listener != nil && len(q.Voters) == 0 && !c.Alone()
}

// CheckQuorum tells what keeps this node out of the cluster that its settings describe; nil if they count on no others.
func (c Config) CheckQuorum() error {
	if c.Alone() {
		return nil
	}
	return c.Settings.Scrubbed(errors.Join(c.Settings.mistakes...))
}

// Apart is the configuration without the other nodes.
func (c Config) Apart() Config {
	c.Quorum.Roles = Roles{Broker: true, Controller: true}
	c.Quorum.Voters, c.Quorum.Servers, c.Quorum.Listener = nil, nil, nil
	c.Quorum.ToControllers = Listener{}
	return c
}

// leadsHere reports whether the address of a controller is surely this node's own. Without a controller listener there
// can be no other one that this node forms a cluster with.
func (c Config) leadsHere(server string) bool {
	listener := c.Quorum.Listener
	if listener == nil {
		return true
	}
	ports, hosts := []string{portOf(listener.Address)}, []string{hostOf(listener.Address)}
	if listener.Advertised != nil {
		ports = append(ports, strconv.Itoa(int(listener.Advertised.Port)))
		hosts = append(hosts, listener.Advertised.Host)
	}
	for _, client := range c.Listeners {
		hosts = append(hosts, hostOf(client.Address))
		if client.Advertised != nil {
			hosts = append(hosts, client.Advertised.Host)
		}
	}
	host := hostOf(server)
	return slices.Contains(ports, portOf(server)) && (loopback(host) || unspecified(host) ||
		slices.ContainsFunc(hosts, func(own string) bool { return strings.EqualFold(own, host) }))
}

// ControllerListener is the listener to open for the controllers and brokers of other nodes; nil if none can come. A
// node that is Alone opens it where its settings tell other machines an address of its controller, or name it as the
// voter on loopback: brokers may join. It does not need it, though, and starts also if the port is taken.
func (c Config) ControllerListener() (listener *Listener, needed bool) {
	listener = c.Quorum.Listener
	switch {
	case listener == nil:
		return nil, false
	case !c.Alone():
		return listener, true
	case listener.Advertised == nil:
		return nil, false
	case !loopback(listener.Advertised.Host):
		return listener, false
	case len(c.Quorum.Voters) == 0, len(c.Settings.mistakes) > 0:
		return nil, false
	}
	return listener.onLoopback(), false
}

// onLoopback restricts a listener that is advertised on loopback to that interface, since other machines are not
// expected to connect. It returns nil if the listener is bound to another interface.
func (l Listener) onLoopback() *Listener {
	switch host := hostOf(l.Address); {
	case host == "" || unspecified(host):
		l.Address = net.JoinHostPort(l.Advertised.Host, portOf(l.Address))
	case !loopback(host):
		return nil
	}
	return &l
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}
