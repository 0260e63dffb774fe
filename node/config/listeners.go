package config

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/settings"
)

// Plaintext is the security protocol without TLS and SASL.
const Plaintext = "PLAINTEXT"

// endpoint is a parsed NAME://HOST:PORT entry of listeners or advertised.listeners.
type endpoint struct {
	name, host string
	port       uint16
}

func (e endpoint) String() string { return e.name + "://" + e.address() }
func (e endpoint) address() string {
	return net.JoinHostPort(e.host, strconv.Itoa(int(e.port)))
}

// parseEndpoint parses NAME://HOST:PORT. As in Kafka, listener names are case-insensitive.
func parseEndpoint(text string) (endpoint, error) {
	name, address, found := strings.Cut(text, "://")
	host, port, err := net.SplitHostPort(address)
	if !found || name == "" || err != nil {
		return endpoint{}, fmt.Errorf("%q is not NAME://HOST:PORT", text)
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return endpoint{}, fmt.Errorf("%q: the port must be between 0 and 65535", text)
	}
	return endpoint{name: strings.ToUpper(name), host: host, port: uint16(number)}, nil
}

// listeners reads the client listeners, the controller listener and their advertised addresses.
func (r *reader) listeners(cfg *Config) {
	endpoints, ok := r.endpoints(listenersSetting)
	if !ok {
		return
	}
	protocols, err := parseProtocols(r.text(protocolsSetting))
	if err != nil {
		r.failAt(protocolsSetting, err)
		return
	}
	ofControllers := settings.ParseList(strings.ToUpper(r.text(controllersSetting)))
	clients, controllers := split(endpoints, ofControllers)
	for _, client := range clients {
		if protocols[client.name] == "" {
			r.failAt(listenersSetting, fmt.Errorf("listener.security.protocol.map has no security protocol for %s; if it is "+
				"the controller listener, list it in controller.listener.names", client.name))
		}
	}
	if len(clients) == 0 && cfg.Quorum.Roles.Broker {
		r.failAt(listenersSetting, fmt.Errorf("there is no client listener: add %s://HOST:PORT", Plaintext))
		return
	}
	advertised := r.advertised(cfg, endpoints, ofControllers)
	for _, client := range clients {
		cfg.Listeners = append(cfg.Listeners, Listener{
			Name: client.name, Address: client.address(), Advertised: advertised[client.name],
		}.speaking(protocols[client.name]))
	}
	r.controllerListener(cfg, ofControllers, endpoints, protocols, advertised)
	r.clientMistakes(cfg, clients)
	r.sasl(cfg)
	r.noteListeners(cfg, clients, controllers, protocols)
	names := slices.Clone(ofControllers)
	for _, client := range clients {
		names = append(names, client.name)
	}
	r.settings.noteStrays(names)
	r.settings.noteUnusedKeys(cfg)
}

// noteListeners adds notices about listeners that are not opened, or that have no authentication.
func (r *reader) noteListeners(cfg *Config, clients, controllers []endpoint, protocols map[string]string) {
	opened := clients
	listener, _ := cfg.ControllerListener()
	for _, controller := range controllers {
		switch {
		case listener == nil:
			r.settings.note("controller listener %s is not opened: a single node does not need it", controller)
		case listener.Name == controller.name:
			controller.host = hostOf(listener.Address)
			opened = append(opened, controller)
		default:
			r.settings.note("controller listener %s is not opened: nodes use %s", controller, listener.Name)
		}
	}
	for _, e := range opened {
		if !r.settings.authenticates(Listener{Name: e.name}.speaking(protocols[e.name])) && !loopback(e.host) {
			r.settings.warn("listener %s is reachable from other machines without authentication: anyone who can connect may "+
				"read, write and delete everything", e)
		}
	}
}

// split separates client listeners from the controller listeners with the given names.
func split(endpoints []endpoint, names []string) (clients, controllers []endpoint) {
	for _, e := range endpoints {
		if slices.Contains(names, e.name) {
			controllers = append(controllers, e)
		} else {
			clients = append(clients, e)
		}
	}
	return clients, controllers
}

// advertised returns the advertised addresses by listener name.
func (r *reader) advertised(cfg *Config, listeners []endpoint, ofControllers []string) map[string]*HostPort {
	const setting = "advertised.listeners"
	found := map[string]*HostPort{}
	endpoints, ok := r.endpoints(setting)
	if !ok {
		return found
	}
	for _, e := range endpoints {
		listens := slices.ContainsFunc(listeners, func(l endpoint) bool { return l.name == e.name })
		ofController := slices.Contains(ofControllers, e.name)
		switch {
		case !listens && (ofController || !cfg.Quorum.Roles.Broker):
			// Only warn: brokers and controllers may share one configuration template.
			r.settings.warn("%s: %s is ignored: it is not one of this node's listeners", setting, e)
		case !listens:
			r.failAt(setting, fmt.Errorf("%s is not in listeners: add %[1]s://:PORT", e.name))
		case unspecified(e.host):
			r.failAt(setting, fmt.Errorf("%s tells clients to connect to %s, which is not the address of a single machine: "+
				"use the host name by which clients reach it, or remove the setting", e, e.host))
		case !ofController || e.host != "" && e.port != 0:
			found[e.name] = &HostPort{Host: e.host, Port: int32(e.port)}
		}
	}
	return found
}

// endpoints parses a list of listeners, and rejects duplicates.
func (r *reader) endpoints(setting string) (endpoints []endpoint, ok bool) {
	ok = true
	for _, text := range settings.ParseList(r.text(setting)) {
		e, err := parseEndpoint(text)
		if err == nil && slices.ContainsFunc(endpoints, func(other endpoint) bool { return other.name == e.name }) {
			err = fmt.Errorf("%s is listed twice", e.name)
		}
		if err != nil {
			r.failAt(setting, err)
			ok = false
			continue
		}
		endpoints = append(endpoints, e)
	}
	return endpoints, ok
}

// parseProtocols parses listener.security.protocol.map, a comma-separated list of NAME:PROTOCOL pairs.
func parseProtocols(text string) (map[string]string, error) {
	protocols := map[string]string{}
	for _, entry := range settings.ParseList(text) {
		name, protocol, found := strings.Cut(strings.ToUpper(entry), ":")
		name, protocol = strings.TrimSpace(name), strings.TrimSpace(protocol)
		known := []string{Plaintext, "SSL", "SASL_PLAINTEXT", "SASL_SSL"}
		if !found || name == "" || !slices.Contains(known, protocol) {
			return nil, fmt.Errorf("%q is not NAME:PROTOCOL with one of %s", entry, strings.Join(known, ", "))
		}
		protocols[name] = protocol
	}
	return protocols, nil
}
