package settings

import (
	"slices"
	"strconv"
	"strings"
)

// Cluster holds every node's values for the settings that should be the same across the cluster. The values can differ,
// because each node reads its own configuration file.
type Cluster struct {
	Nodes          []Node // sorted by id
	DynamicDefault map[string]string
	Defaults       map[string]string // see BrokerLayers.Defaults
}

// Node holds one node's values for the settings that should be the same across the cluster.
type Node struct {
	ID int32
	// Static is the node's startup configuration, as returned by Publish. It is nil until the node has stored it in the
	// metadata, which older releases never do.
	Static  map[string]string
	Dynamic map[string]string
}

// The keys of Node.Static that are not settings.
const (
	// roleKey is the key of the node's role: "broker", or "controller" on a dedicated controller.
	roleKey = "role"
	// upgradedKey is read only by nodes of 0.8, which suspend their safe defaults while any node does not publish it.
	upgradedKey = "safe.defaults"
	// derivedPrefix plus a setting's name is the key of a default value that the node derived from its other settings.
	derivedPrefix = "default:"
)

// agreed returns the settings for which all nodes use one value, even if their configuration files differ. It maps each
// name to a function that reports whether value a is safer than value b. The safest candidate value is used.
func agreed() map[string]func(a, b string) bool {
	higher := func(a, b string) bool {
		x, _ := ParseLong(a) // validated on the node that published it
		y, _ := ParseLong(b)
		return x > y
	}
	off := func(a, b string) bool { return a == "false" && b != a }
	on := func(a, b string) bool { return a == "true" && b != a }
	return map[string]func(a, b string) bool{
		"min.insync.replicas": higher, "unclean.leader.election.enable": off,
		"num.partitions": higher, "default.replication.factor": higher,
		"auto.create.topics.enable": off, "delete.topic.enable": off, "firn.remote.storage.default": on,
		"offsets.topic.num.partitions": higher, "offsets.topic.replication.factor": higher,
		"transaction.state.log.num.partitions": higher, "transaction.state.log.replication.factor": higher,
		"transaction.state.log.min.isr": higher, BackupIntervalMs: backsUpSooner,
	}
}

// readByController reports whether name is a cluster-wide setting for which the active controller's own value takes
// effect.
func readByController(name string) bool {
	switch name {
	case "broker.session.timeout.ms", "auto.leader.rebalance.enable", "leader.imbalance.check.interval.seconds",
		"remote.log.storage.system.enable", "firn.tier.gc.grace.ms", "firn.tier.reservation.ms",
		"firn.tier.checkpoint.interval.ms":
		return true
	}
	return strings.HasPrefix(name, "firn.rebalance")
}

// readByBrokers reports whether a cluster-wide setting takes effect on the broker that leads a partition, coordinates a
// group or a transaction, or handles a request.
func readByBrokers(name string) bool {
	switch name {
	case "authorizer.class.name", "super.users", "allow.everyone.if.no.acl.found", "producer.id.expiration.ms",
		"replica.lag.time.max.ms", "replica.selector.class", "firn.record.validation", "firn.tier.roll.ms",
		"firn.timestamp.lookup", ExportWarehouse, ExportCatalog:
		return true
	}
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
	isDefaultOf := func(topic Setting) bool { return slices.Contains(topic.Synonyms, name) }
	return slices.ContainsFunc([]string{"group.", "offset", "transaction"}, hasPrefix) ||
		slices.ContainsFunc(topicIndex.rows, isDefaultOf)
}

// clusterWide returns the settings that should be the same on all nodes.
func clusterWide() []Setting {
	rules := agreed()
	return slices.DeleteFunc(slices.Concat(brokerIndex.rows, authorizerIndex.rows), func(s Setting) bool {
		return s.Effect != Acts || s.Sensitive || rules[s.Name] == nil && !readByController(s.Name) && !readByBrokers(s.Name)
	})
}

// Publish returns the map that a node shares with the other nodes as Node.Static: its role, and its startup values of
// the settings that should be the same across the cluster. broker is true if the node has the broker role.
func Publish(static BrokerLookup, broker bool) map[string]string {
	published := map[string]string{roleKey: "controller", upgradedKey: "true"}
	if broker {
		published[roleKey] = "broker"
	}
	for _, setting := range clusterWide() {
		if value, explicit := static(setting.Name); explicit {
			published[setting.Name] = value
		} else if value != "" && value != setting.Default {
			published[derivedPrefix+setting.Name] = value
		}
	}
	for _, name := range Overridable() {
		if values, explicit := static(Overridden(name)); explicit {
			published[Overridden(name)] = values
		}
	}
	return published
}

func (n Node) isBroker() bool { return n.Static[roleKey] == "broker" }

// static looks up a setting in the node's published startup configuration. It is a BrokerLookup.
func (n Node) static(name string) (value string, explicit bool) {
	if value, explicit = n.Static[name]; explicit {
		return value, true
	}
	return n.Static[derivedPrefix+name], false
}

func (c Cluster) layersOf(n Node) BrokerLayers {
	return BrokerLayers{Dynamic: n.Dynamic, DynamicDefault: c.DynamicDefault, Static: n.static, Defaults: c.Defaults}
}

// canonicalValue returns the value of a setting in a form that can be compared.
func canonicalValue(layers BrokerLayers, name string) (value string, explicit bool) {
	setting, _ := LookupBroker(name)
	value, explicit = layers.Lookup(name)
	if number, err := ParseLong(value); err == nil {
		return strconv.FormatInt(number, 10), explicit
	}
	return Canonical(setting.Type, value), explicit
}

// candidates returns the values from which the cluster's value of a setting is chosen. These are the brokers' values if
// no dedicated controller sets the setting, the controllers' values if only controllers set it, and otherwise both,
// because operators often set it on one kind of node and mean the whole cluster. For the settings of internal topics,
// the brokers' values always count: Kafka ignores those settings on a controller, and its sample controller file sets
// them to 1.
func (c Cluster) candidates(name string) []string {
	if name == BackupIntervalMs {
		return c.backupCandidates()
	}
	values, set := map[bool][]string{}, map[bool]bool{}
	for _, n := range c.Nodes {
		if n.Static != nil {
			value, explicit := canonicalValue(c.layersOf(n), name)
			values[n.isBroker()] = append(values[n.isBroker()], value)
			set[n.isBroker()] = set[n.isBroker()] || explicit
		}
	}
	internal := strings.HasPrefix(name, "offsets.topic.") || strings.HasPrefix(name, "transaction.state.log.")
	if set[false] && (set[true] || internal) {
		return slices.Concat(values[true], values[false])
	}
	return values[!set[false]]
}

func safest(values []string, safer func(a, b string) bool) string {
	best := values[0]
	for _, value := range values[1:] {
		if safer(value, best) {
			best = value
		}
	}
	return best
}

// Apply returns own, a node's configuration layers, with the Agreed layer filled in: where the cluster needs one value
// but the nodes' values differ, the safest is used, or that of Removal. Until all nodes have published their
// settings, no value becomes less safe than the node's own.
//
// broker is false on a dedicated controller. Such a node validates and describes topics that only brokers serve, so for
// the remaining cluster-wide settings that take effect on brokers it uses the startup values of the first broker.
func (c Cluster) Apply(own BrokerLayers, broker bool) BrokerLayers {
	incomplete := slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Static == nil })
	rules, layers := agreed(), own
	layers.Agreed = map[string]string{}
	for name, safer := range rules {
		mine, _ := canonicalValue(own, name)
		values := c.candidates(name)
		// All nodes must take part in a backup, so none may prefer its own interval.
		if incomplete && name != BackupIntervalMs || len(values) == 0 {
			values = append(values, mine)
		}
		if value := safest(values, safer); value != mine {
			layers.Agreed[name] = value
		}
	}
	if first := slices.IndexFunc(c.Nodes, Node.isBroker); first >= 0 && !broker {
		layers.Static = func(name string) (string, bool) {
			if rules[name] == nil && readByBrokers(name) {
				return c.Nodes[first].static(name)
			}
			return own.Static(name)
		}
	}
	removal := c.Removal()
	if broker { // its published settings may still be those of its previous start
		removal.Brokers = append(removal.Brokers, RemovingBroker{Settings: own.Lookup})
	}
	return removal.Apply(layers)
}

// Disagreement is a cluster-wide setting that has different values on different nodes.
type Disagreement struct {
	Setting Setting
	Values  []NodeValue
	// Agreed is the value that all nodes use despite the disagreement. It is empty if each node uses its own value. A
	// default that removes records has the form NAME=VALUE, because a synonym may decide it, and the value may be empty.
	Agreed string
}

// NodeValue is one value of a setting, with the ids of the nodes that are configured with it.
type NodeValue struct {
	Value string
	Nodes []int32
}

// Disagreements returns the cluster-wide settings on which the nodes differ. A dedicated controller counts only for the
// settings that take effect there.
func (c Cluster) Disagreements() []Disagreement {
	var found []Disagreement
	rules := agreed()
	for _, setting := range clusterWide() {
		d, safer := Disagreement{Setting: setting}, rules[setting.Name]
		for _, n := range c.Nodes {
			if n.Static == nil || !n.isBroker() && safer == nil && !readByController(setting.Name) {
				continue
			}
			value, _ := canonicalValue(c.layersOf(n), setting.Name)
			at := slices.IndexFunc(d.Values, func(v NodeValue) bool { return v.Value == value })
			if at < 0 {
				at, d.Values = len(d.Values), append(d.Values, NodeValue{Value: value})
			}
			d.Values[at].Nodes = append(d.Values[at].Nodes, n.ID)
		}
		if len(d.Values) < 2 {
			continue
		}
		if values := c.candidates(setting.Name); safer != nil && len(values) > 0 {
			d.Agreed = safest(values, safer)
		} else {
			d.Agreed = c.removalInEffect(setting.Name)
		}
		found = append(found, d)
	}
	return found
}

// AgreedOr returns the cluster's value of a setting from layers.Agreed. If there is no entry, it returns own, the
// node's configured value.
func AgreedOr[T bool | int16 | int32](layers BrokerLayers, name string, own T) T {
	text, found := layers.Agreed[name]
	if !found {
		return own
	}
	number, _ := ParseInt(text)
	switch value := any(&own).(type) {
	case *bool:
		*value = text == "true"
	case *int16:
		*value = int16(number)
	case *int32:
		*value = number
	}
	return own
}
