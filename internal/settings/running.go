package settings

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// leastConnections is the number of connections that a client needs to change a setting: one to bootstrap, and one to
// the target broker.
const leastConnections = 2

// NearestRunning raises a dynamic value of max.connections, max.connection.creation.rate (also per listener) or
// log.cleaner.threads to the lowest value that is safe on a running broker, which must keep working and stay reachable
// for further changes. It returns all other values unchanged. A configuration file may set lower values, since it can
// be edited without a connection.
func NearestRunning(name, value string) string {
	lowest := int64(1)
	switch _, setting := ListenerLimit(name); setting {
	case "max.connections":
		lowest = leastConnections
	case "max.connection.creation.rate", "log.cleaner.threads":
	default:
		return value
	}
	if number, err := ParseLong(value); err != nil || number >= lowest {
		return value
	}
	return strconv.FormatInt(lowest, 10)
}

// Restates reports whether value is already the current value of a setting that is dynamic in Kafka but read-only in
// firn. Clients send such no-op changes when they apply a whole configuration, or to make Kafka reload a key store. It
// returns false for secrets, since the response would confirm a guess.
func (l BrokerLayers) Restates(name, value string) bool {
	setting, known := LookupBroker(name)
	if !known || !setting.ReadOnly || setting.Update == ReadOnly || setting.Sensitive {
		return false
	}
	current, explicit := l.Lookup(name)
	for rest, more := strings.CutPrefix(name, ListenerPrefix); more && !explicit; {
		_, rest, more = strings.Cut(rest, ".")
		if _, found := brokerIndex.lookup(rest); found { // the listener inherits the unprefixed setting
			name, more = rest, false
			current, explicit = l.Lookup(name)
		}
	}
	return !l.hides(name) && Canonical(setting.Type, value) == Canonical(setting.Type, current)
}

// Reachable reports whether max.connections.per.ip (perAddress) and its overrides let at least one address open the two
// connections that a client needs to change these limits again.
func Reachable(perAddress int, overrides map[string]int) bool {
	enough := func(connections int) bool { return connections >= leastConnections }
	return enough(perAddress) || slices.ContainsFunc(slices.Collect(maps.Values(overrides)), enough)
}

// ReachablePerAddress is the lowest max.connections.per.ip that satisfies Reachable without overrides.
const ReachablePerAddress = leastConnections

// CheckBrokerEffect checks the outcome of a dynamic change to the named setting: per-IP connection limits must not lock
// out all clients, and a thread pool may be set to at most double and at least half its size. set is false if the
// override is deleted. As in Kafka, the error carries INVALID_REQUEST.
func CheckBrokerEffect(name string, set bool, before, after BrokerLookup) error {
	switch name {
	case "max.connections.per.ip", "max.connections.per.ip.overrides":
		return checkReachable(after)
	case "log.cleaner.threads", "num.replica.fetchers", "remote.log.reader.threads",
		"remote.log.manager.copier.thread.pool.size":
		if set {
			return checkPool(name, before, after)
		}
	}
	return nil
}

func checkReachable(after BrokerLookup) error {
	limit, _ := ParseInt(brokerValue("max.connections.per.ip", after))
	overrides, _ := ParseConnectionOverrides(brokerValue("max.connections.per.ip.overrides", after))
	if Reachable(int(limit), overrides) {
		return nil
	}
	return rejected("max.connections.per.ip=%d would lock out every client, including the one that could undo it: allow "+
		"at least %d, here or for some address in max.connections.per.ip.overrides", limit,
		leastConnections)
}

// checkPool allows a thread pool to be at most doubled or halved, as Kafka does, so that a typo neither stops its work
// nor overloads the machine.
func checkPool(name string, before, after BrokerLookup) error {
	today, _ := ParseInt(brokerValue(name, before))
	next, _ := ParseInt(brokerValue(name, after))
	if low, high := int64(today)/2, int64(today)*2; today > 0 && (int64(next) < low || int64(next) > high) {
		return rejected("invalid value %d for %s: at run time it can at most be halved or doubled from %d, so %d to %d; "+
			"change it in steps, or set it in the node's configuration and restart", next, name, today,
			max(low, 1), high)
	}
	return nil
}
