package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

const (
	rolesSetting          = "process.roles"
	votersSetting         = "controller.quorum.voters"
	serversSetting        = "controller.quorum.bootstrap.servers"
	controllersSetting    = "controller.listener.names"
	brokerListenerSetting = "inter.broker.listener.name"
	listenersSetting      = "listeners"
	protocolsSetting      = "listener.security.protocol.map"
)

// quorum reads the quorum settings. Errors that matter only in a cluster are recorded with r.mistake, so that they do
// not stop a single node or a broker with existing data.
func (r *reader) quorum(cfg *Config) {
	q := &cfg.Quorum
	roles := settings.ParseList(r.text(rolesSetting))
	q.Roles = Roles{Broker: slices.Contains(roles, "broker"), Controller: slices.Contains(roles, "controller")}
	for _, text := range settings.ParseList(r.text(votersSetting)) {
		voter, err := parseVoter(text)
		if err == nil && slices.ContainsFunc(q.Voters, func(other Voter) bool { return other.ID == voter.ID }) {
			err = fmt.Errorf("node %d is listed twice: give each voter its own node.id", voter.ID)
		}
		r.mistake(votersSetting, err)
		q.Voters = append(q.Voters, voter)
	}
	for _, server := range settings.ParseList(r.text(serversSetting)) {
		r.mistake(serversSetting, checkAddress(server, server, "HOST:PORT"))
		q.Servers = append(q.Servers, server)
	}
	if named := len(q.Voters) + len(q.Servers); q.Roles.Broker && named == 0 {
		q.Roles.Controller = true
	}
	for name, set := range map[string]func(string) error{
		"broker.heartbeat.interval.ms":            into(&q.HeartbeatInterval, milliseconds),
		"controller.quorum.auto.join.enable":      into(&q.AutoJoin, settings.ParseBool),
		"broker.session.timeout.ms":               into(&q.SessionTimeout, milliseconds),
		"firn.early.failover.enable":              into(&q.EarlyFailOver, settings.ParseBool),
		"auto.leader.rebalance.enable":            into(&q.BalanceLeaders, settings.ParseBool),
		"leader.imbalance.check.interval.seconds": into(&q.BalanceInterval, seconds),
	} {
		r.failAt(name, set(r.text(name)))
	}
	if q.AutoJoin && (len(q.Voters) > 0 || !q.Roles.Controller) {
		r.settings.warn("controller.quorum.auto.join.enable is ignored: it applies to a controller with %s and without %s",
			serversSetting, votersSetting)
	}
	q.BrokerListener = r.brokerListener()
	r.quorumMistakes(cfg)
}

// brokerListener returns the name of the inter-broker listener, from inter.broker.listener.name or
// security.inter.broker.protocol. The default is PLAINTEXT.
func (r *reader) brokerListener() string {
	const setting = "security.inter.broker.protocol"
	name, protocol := strings.ToUpper(r.text(brokerListenerSetting)), r.text(setting)
	if name != "" && name != protocol && protocol != "" && protocol != Plaintext {
		r.failAt(setting, fmt.Errorf("set either this or %s", brokerListenerSetting))
	}
	return cmp.Or(name, protocol, Plaintext)
}

// parseVoter parses ID@HOST:PORT. If the id is invalid, the returned ID is -1.
func parseVoter(text string) (Voter, error) {
	const form = "ID@HOST:PORT"
	id, address, found := strings.Cut(text, "@")
	number, err := strconv.ParseInt(id, 10, 32)
	if !found || err != nil || number < 0 {
		return Voter{ID: -1, Address: text}, fmt.Errorf("%q is not %s", text, form)
	}
	return Voter{ID: kafka.BrokerID(number), Address: address}, checkAddress(text, address, form)
}

// checkAddress returns an error if address is not a HOST:PORT to which other nodes could connect. The error quotes
// entry, the configured text, and form, its expected syntax.
func checkAddress(entry, address, form string) error {
	host, port, err := net.SplitHostPort(address)
	number, numberErr := strconv.ParseUint(port, 10, 16)
	switch {
	case err != nil || numberErr != nil || host == "" || strings.ContainsAny(host, "@/ "):
		return fmt.Errorf("%q is not %s", entry, form)
	case unspecified(host) || number == 0:
		return fmt.Errorf("other nodes cannot connect to %q: specify the host and port of a controller",
			entry)
	}
	return nil
}

// quorumMistakes records the errors that keep this node from joining its configured quorum.
func (r *reader) quorumMistakes(cfg *Config) {
	q, node := cfg.Quorum, cfg.NodeID
	votes := slices.ContainsFunc(q.Voters, func(v Voter) bool { return v.ID == node })
	switch {
	case len(q.Voters)+len(q.Servers) == 0 && !q.Roles.Broker:
		r.mistake(rolesSetting, fmt.Errorf("a controller must know the other controllers: set %s=%d@HOST:PORT,… to all of "+
			"them, or %s to the HOST:PORT of some", votersSetting, node, serversSetting))
	case len(q.Voters) > 0 && q.Roles.Controller && !votes:
		r.mistake(votersSetting, fmt.Errorf("this node has the controller role, but its node.id %d is not among the "+
			"voters: add %d@HOST:PORT on all nodes, or set %s=broker here", node, node, rolesSetting))
	case votes && !q.Roles.Controller:
		r.mistake(votersSetting, fmt.Errorf("node.id %d is among the voters, but this node does not have the controller "+
			"role: give it another node.id, or set %s=broker,controller", node, rolesSetting))
	}
	if q.HeartbeatInterval <= 0 || q.HeartbeatInterval >= q.SessionTimeout {
		r.mistake("broker.heartbeat.interval.ms", fmt.Errorf("must be greater than 0 and less than "+
			"broker.session.timeout.ms (%d), or brokers would be fenced between two heartbeats: at most half of it is "+
			"recommended", q.SessionTimeout.Milliseconds()))
	}
}

// controllerListener sets cfg.Quorum.Listener and cfg.Quorum.ToControllers, and records the errors that matter only in
// a multi-node cluster. named is the value of controller.listener.names.
func (r *reader) controllerListener(
	cfg *Config, named []string, all []endpoint, protocols map[string]string, advertised map[string]*HostPort,
) {
	q := &cfg.Quorum
	for _, name := range named {
		i := slices.IndexFunc(all, func(e endpoint) bool { return e.name == name })
		switch {
		case i >= 0 && !q.Roles.Controller:
			r.mistake(listenersSetting, fmt.Errorf("%s is a controller listener, but this node does not have the controller "+
				"role: remove it, or set %s=broker,controller", all[i], rolesSetting))
		case i < 0 && q.Roles.Controller:
			r.mistake(controllersSetting, fmt.Errorf("%s is not in listeners: add %s://HOST:PORT, so that other nodes can "+
				"reach this controller", name, name))
		}
		r.mistake(protocolsSetting, r.checkController(name, protocols))
		if i >= 0 && q.Listener == nil {
			own := Listener{Name: name, Address: all[i].address(), Advertised: advertised[name]}.speaking(protocols[name])
			q.Listener = &own
			r.mistake(protocolsSetting, r.settings.checkKey(own))
		}
	}
	if len(named) > 0 {
		if first := (Listener{Name: named[0]}).speaking(protocols[named[0]]); first.TLS || first.SASL {
			q.ToControllers = first
		}
	}
	if len(named) == 0 && q.Roles.Controller {
		r.mistake(controllersSetting, errors.New("other nodes could not reach this controller: set it to CONTROLLER, and "+
			"add CONTROLLER://HOST:PORT to listeners"))
	}
	if own := slices.IndexFunc(q.Voters, func(v Voter) bool { return v.ID == cfg.NodeID }); own >= 0 &&
		q.Listener != nil && q.Listener.Advertised == nil {
		q.Listener.Advertised = hostPort(q.Voters[own].Address)
	}
	if q.Listener != nil && q.Listener.Advertised == nil {
		q.Listener.Advertised = r.initialAddress(cfg)
	}
}

// checkController checks that a controller listener has a security protocol. As in Kafka, it defaults to PLAINTEXT
// unless listener.security.protocol.map is set.
func (r *reader) checkController(name string, protocols map[string]string) error {
	if _, explicit := r.lookup(protocolsSetting); explicit && protocols[name] == "" {
		return fmt.Errorf("controller listener %s has no security protocol: add %s:%s", name, name, Plaintext)
	}
	return nil
}

// clientMistakes records errors in the client and inter-broker listeners that matter only in a cluster.
func (r *reader) clientMistakes(cfg *Config, clients []endpoint) {
	q := cfg.Quorum
	names := make([]string, len(clients))
	for i, client := range clients {
		names[i] = client.name
		r.mistake(votersSetting, q.checkOwnAddress(cfg.NodeID, client))
		if q.Listener != nil && q.Listener.Address == client.address() && client.port != 0 {
			r.mistake(listenersSetting, fmt.Errorf("%s has the same address as %s: give each listener its own port", client,
				q.Listener.Name))
		}
	}
	if !q.Roles.Broker && len(clients) > 0 {
		r.mistake(listenersSetting, fmt.Errorf("a node with %s=controller does not serve clients: remove %s, or set "+
			"%s=broker,controller", rolesSetting, strings.Join(names, " and "), rolesSetting))
	}
	if q.Roles.Broker && !slices.Contains(names, q.BrokerListener) {
		r.mistake(brokerListenerSetting, fmt.Errorf("the inter-broker listener %s is not a client listener of this node: "+
			"set it to one of %s, the same on all nodes", q.BrokerListener, strings.Join(names, ", ")))
	}
}

// checkOwnAddress returns an error if this node's voter address points to a client listener.
func (q *Quorum) checkOwnAddress(node kafka.BrokerID, client endpoint) error {
	own := slices.IndexFunc(q.Voters, func(v Voter) bool { return v.ID == node })
	if own < 0 || q.Listener == nil || q.Listener.Address == client.address() {
		return nil
	}
	if at := hostPort(q.Voters[own].Address); at == nil || int(at.Port) != int(client.port) {
		return nil
	}
	return fmt.Errorf("node %d is listed at %s, which is its client port: use the port of its controller listener (%s) "+
		"on all nodes", node, q.Voters[own].Address, q.Listener.Address)
}

// mistake records a setting error that matters only in a multi-node cluster. See Config.CheckQuorum.
func (r *reader) mistake(name string, err error) {
	if err != nil {
		r.settings.mistakes = append(r.settings.mistakes, r.at(name, err))
	}
}

// hostPort parses an address. It returns nil if checkAddress rejects it.
func hostPort(address string) *HostPort {
	if checkAddress(address, address, "") != nil {
		return nil
	}
	port, _ := strconv.ParseUint(portOf(address), 10, 16)
	return &HostPort{Host: hostOf(address), Port: int32(port)}
}
