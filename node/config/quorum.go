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

// Quorum configures the metadata quorum and this node's role in it.
type Quorum struct {
	// Roles are this node's roles (process.roles, both). A broker without configured controllers is its own controller.
	Roles Roles
	// Voters are the nodes that vote on the metadata (controller.quorum.voters, none).
	Voters []Voter
	// Servers are the HOST:PORT of controllers from which the voters are discovered
	// (controller.quorum.bootstrap.servers, none). Voters takes precedence.
	Servers []string
	// AutoJoin makes a controller that is configured with Servers add itself to the voters at startup
	// (controller.quorum.auto.join.enable, false).
	AutoJoin bool
	// Listener is this node's controller listener: the first entry of controller.listener.names that appears in listeners,
	// or nil. Its Advertised address comes from advertised.listeners, or else from the node's entry in Voters or
	// KAFKA_INITIAL_CONTROLLERS, and may be nil. Config.ControllerListener decides whether it is opened.
	Listener *Listener
	// ToControllers holds the name and security protocol of the listener through which this node connects to controllers:
	// the first entry of controller.listener.names. It is the zero value if that setting is empty, or the protocol is
	// PLAINTEXT.
	ToControllers Listener
	// BrokerListener names the listener over which brokers reach each other (inter.broker.listener.name, PLAINTEXT).
	BrokerListener string
	// HeartbeatInterval is the time between two heartbeats of a broker (broker.heartbeat.interval.ms, 2 s).
	HeartbeatInterval time.Duration
	// SessionTimeout is the time without a heartbeat after which the controller fences a broker
	// (broker.session.timeout.ms, 9 s).
	SessionTimeout time.Duration
	// EarlyFailOver enables failover from a crashed or unresponsive node before its timeouts expire
	// (firn.early.failover.enable, true).
	EarlyFailOver bool
	// BalanceLeaders enables moving leadership back to preferred replicas (auto.leader.rebalance.enable, true).
	BalanceLeaders bool
	// BalanceInterval is the time between leader balance checks (leader.imbalance.check.interval.seconds, 300 s).
	BalanceInterval time.Duration
}

// Roles are the values of process.roles.
type Roles struct {
	// Broker is true if the node serves clients and stores records, and Controller if it takes part in the metadata
	// quorum.
	Broker, Controller bool
}

// Voter is a node that votes on the metadata.
type Voter struct {
	ID kafka.BrokerID
	// Address is the HOST:PORT of the voter's controller listener.
	Address string
}

// Alone reports whether this node is both broker and controller, and no other node is configured. Such a node creates a
// cluster without contacting any other.
func (c Config) Alone() bool {
	q := c.Quorum
	switch {
	case !q.Roles.Broker || !q.Roles.Controller:
		return false
	case len(q.Voters) > 0:
		return len(q.Voters) == 1 && q.Voters[0].ID == c.NodeID
	case len(q.Servers) == 1:
		return c.isOwnController(q.Servers[0])
	}
	return len(q.Servers) == 0
}

// OwnServer returns the address at which other nodes reach this controller, if it is the only entry of
// controller.quorum.bootstrap.servers and no voters are configured. Otherwise it returns "".
func (c Config) OwnServer() string {
	q := c.Quorum
	switch {
	case q.Listener == nil || len(q.Voters) > 0 || len(q.Servers) != 1 || !c.isOwnController(q.Servers[0]):
		return ""
	case q.Listener.Advertised != nil:
		return q.Listener.Advertised.String()
	}
	return q.Servers[0]
}

// JoinsVoters reports whether the node automatically adds itself to the quorum's voters
// (controller.quorum.auto.join.enable).
func (c Config) JoinsVoters() bool {
	q := c.Quorum
	return q.AutoJoin && q.Roles.Controller && q.Listener != nil && len(q.Voters) == 0 && !c.Alone()
}

// CheckQuorum returns the errors that keep this node from joining its configured cluster. It is nil for a single node.
func (c Config) CheckQuorum() error {
	if c.Alone() {
		return nil
	}
	return c.Settings.Scrubbed(errors.Join(c.Settings.mistakes...))
}

// Apart returns the configuration for running as a standalone node, without the quorum settings.
func (c Config) Apart() Config {
	c.Quorum.Roles = Roles{Broker: true, Controller: true}
	c.Quorum.Voters, c.Quorum.Servers, c.Quorum.Listener = nil, nil, nil
	c.Quorum.ToControllers = Listener{}
	return c
}

// isOwnController reports whether server is certainly the address of this node's controller listener. It also returns
// true if the node has no controller listener, because it then cannot form a cluster with other nodes.
func (c Config) isOwnController(server string) bool {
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

// ControllerListener returns the controller listener to open, or nil. needed is true if there is one and the node is
// not Alone, in which case a failure to open it is fatal.
//
// A single node opens the listener only so that brokers can join later. It does so if it advertises a non-loopback
// address. With a loopback address, it must also be listed in controller.quorum.voters, have valid cluster settings,
// and listen on loopback or on all interfaces.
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
