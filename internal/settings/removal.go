package settings

import (
	"slices"
	"strconv"
	"strings"
)

const (
	cleanupPolicy    = "cleanup.policy"
	minCompactionLag = "min.compaction.lag.ms"
	maxCompactionLag = "max.compaction.lag.ms"
)

// Removing returns the topic settings that decide which records are removed. Local retention is not among them: it
// removes only copies, and brokers with small disks may differ on purpose.
func Removing() []string {
	return []string{
		cleanupPolicy, "retention.ms", "retention.bytes", "delete.retention.ms", minCompactionLag, maxCompactionLag, UndoMs,
	}
}

// DefaultOf returns the broker setting that is the default of one of Removing, and takes precedence over its synonyms.
func DefaultOf(topicSetting string) string { return brokerSynonyms(topicSetting)[0] }

// RemovingValue returns the canonical value of one of Removing for a topic with these overrides. stated is false if it
// is the built-in default.
func RemovingValue(name string, overrides map[string]string, broker BrokerLookup) (value string, stated bool) {
	value = topicValue(name, overrides, broker)
	_, stated = overrides[name]
	return keepingMore(name, value, value), stated || setsAny(broker, brokerSynonyms(name))
}

func setsAny(broker BrokerLookup, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		_, explicit := broker(name)
		return explicit
	})
}

// RemovesMore reports whether a value of one of Removing removes records that the other value keeps. For the cleanup
// policies "compact" and "delete", that is true in both directions.
func RemovesMore(name, value, other string) bool {
	return keepingMore(name, value, other) != keepingMore(name, value, value)
}

// keepingMore returns the canonical value of a topic setting that removes only what both a and b remove.
func keepingMore(name, a, b string) string {
	if name == cleanupPolicy {
		return strings.Join(slices.DeleteFunc([]string{"compact", "delete"}, func(policy string) bool {
			return !slices.Contains(ParseList(a), policy) || !slices.Contains(ParseList(b), policy)
		}), ",")
	}
	x, _ := ParseLong(a) // validated on the node that published it
	y, _ := ParseLong(b)
	if x < 0 || y < 0 {
		return strconv.Itoa(noLimit)
	}
	return strconv.FormatInt(max(x, y), 10)
}

// Removal decides the cluster's defaults that remove records, so that only a statement shortens one.
//
// Each broker has a value, and the cluster removes only what all of them remove. A broker that sets none has the
// built-in default, or the recorded value (see Kept) if the default would remove more. So with -1 recorded, brokers
// with 1h, 1h and nothing give -1, and brokers with 1h, 1h and 1h give 1h.
//
// Nobody states anything when the origin of the recorded value is gone: a broker that was unregistered, or the cluster
// before a restore. The value is then pinned, and replaces stated values too. After a restore or a quorum recovery, it
// is also the value of each broker that has not published its settings yet.
type Removal struct {
	Brokers        []RemovingBroker
	DynamicDefault map[string]string
	Defaults       map[string]string // see BrokerLayers.Defaults; it holds the recorded values
}

// RemovingBroker is a broker's part in a Removal.
type RemovingBroker struct {
	ID       string
	Settings BrokerLookup // with its dynamic settings; nil until the node has published them
}

// Removal returns what decides the cluster's defaults that remove records. Dedicated controllers remove none, but a
// node counts as a broker until it has published its role.
func (c Cluster) Removal() Removal {
	r := Removal{DynamicDefault: c.DynamicDefault, Defaults: c.Defaults}
	for _, n := range c.Nodes {
		switch id := strconv.Itoa(int(n.ID)); {
		case n.Static == nil:
			r.Brokers = append(r.Brokers, RemovingBroker{ID: id})
		case n.isBroker():
			r.Brokers = append(r.Brokers, RemovingBroker{ID: id, Settings: c.layersOf(n).Lookup})
		}
	}
	return r
}

// brokers returns r.Brokers, or one unknown broker if there is none.
func (r Removal) brokers() []RemovingBroker {
	if len(r.Brokers) == 0 {
		return []RemovingBroker{{}}
	}
	return r.Brokers
}

// Values returns the defaults in effect, by the names that DefaultOf returns.
func (r Removal) Values() map[string]string {
	values := map[string]string{}
	for _, name := range Removing() {
		values[DefaultOf(name)] = r.value(name)
	}
	// A kept minimum may exceed the brokers' maximum, and no topic could be created with both.
	longest := DefaultOf(maxCompactionLag)
	values[longest] = keepingMore(maxCompactionLag, values[longest], values[DefaultOf(minCompactionLag)])
	return values
}

// valueOf returns a broker's own value. A broker whose settings are unknown has at least the dynamic default.
func (r Removal) valueOf(broker RemovingBroker, name string) (value string, stated bool) {
	if broker.Settings == nil {
		return RemovingValue(name, nil, BrokerLayers{DynamicDefault: r.DynamicDefault}.Lookup)
	}
	return RemovingValue(name, nil, broker.Settings)
}

func (r Removal) value(name string) (agreed string) {
	kept, recorded := KeptIn(r.Defaults, name)
	pinned := !slices.ContainsFunc(r.Brokers, func(broker RemovingBroker) bool { return broker.ID == kept.From })
	for i, broker := range r.brokers() {
		value, stated := r.valueOf(broker, name)
		awaited := kept.fromDisaster() && broker.Settings == nil && !stated
		replaceable := !stated || pinned || kept.hid(broker, name)
		if recorded && (awaited || replaceable && RemovesMore(name, value, kept.Value)) {
			value = kept.Value
		}
		if i == 0 {
			agreed = value
		}
		agreed = keepingMore(name, agreed, value)
	}
	return agreed
}

// Apply returns a node's layers with the defaults in effect. It adds them to layers.Agreed, which must not be shared.
func (r Removal) Apply(layers BrokerLayers) BrokerLayers {
	if layers.Agreed == nil {
		layers.Agreed = map[string]string{}
	}
	values, unkept := r.Values(), Removal{Brokers: r.Brokers, DynamicDefault: r.DynamicDefault}.Values()
	for _, name := range Removing() {
		setting := DefaultOf(name)
		if own, _ := RemovingValue(name, nil, layers.Lookup); own != values[setting] {
			layers.Agreed[setting] = values[setting]
		}
		if kept, recorded := KeptIn(r.Defaults, name); recorded && RemovesMore(name, unkept[setting], values[setting]) {
			kept.Value, kept.Instead = values[setting], unkept[setting]
			layers.Kept = append(layers.Kept, kept)
		}
	}
	return layers
}

// removalInEffect returns the default that the brokers use in place of a broker setting, as NAME=VALUE, or "" if that
// setting removes no records.
func (c Cluster) removalInEffect(setting string) string {
	for _, name := range Removing() {
		if synonyms := brokerSynonyms(name); slices.Contains(synonyms, setting) {
			return synonyms[0] + "=" + c.Removal().Values()[synonyms[0]]
		}
	}
	return ""
}
