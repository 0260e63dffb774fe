package settings

import (
	"maps"
	"slices"
	"strings"
)

// Source identifies where a setting's value comes from. Its values are the config source codes of DescribeConfigs.
type Source int8

// The config sources. Topic and group settings take precedence over broker settings.
const (
	DynamicTopic         Source = 1
	DynamicBroker        Source = 2
	DynamicDefaultBroker Source = 3
	StaticBroker         Source = 4
	BuiltIn              Source = 5
	DynamicBrokerLogger  Source = 6
	DynamicGroup         Source = 8
)

// Synonym is one source of a setting's value, as in DescribeConfigs. Value is nil if it is sensitive.
type Synonym struct {
	Name   string
	Value  *string
	Source Source
}

// Entry is one setting in a DescribeConfigs response. Value is nil if it is unset or sensitive.
type Entry struct {
	Setting
	Value    *string
	Source   Source
	Synonyms []Synonym
	// KeptFrom is the Origin of the value if that is a kept default, and otherwise "".
	KeptFrom string
}

// BrokerLayers holds the sources of a broker's settings, in order of precedence.
type BrokerLayers struct {
	// Agreed holds the value that the whole cluster uses, for each setting whose value on this node would otherwise
	// differ. See Cluster.Apply.
	Agreed map[string]string
	// Kept lists the defaults that are in effect only because the cluster has recorded them. See Removal.Apply.
	Kept []Kept
	// Dynamic holds the dynamic settings of this broker.
	Dynamic map[string]string
	// DynamicDefault holds the dynamic cluster-wide defaults.
	DynamicDefault map[string]string
	// Static looks up the startup configuration, and may be nil. If it returns a non-empty value with explicit set to
	// false, that value is a default derived from other settings, and replaces the built-in default.
	Static BrokerLookup
	// Defaults holds the defaults that the cluster has recorded, and those of Cluster.Replicated. They replace the
	// built-in ones.
	Defaults map[string]string
	// Hidden reports whether a setting must be redacted, because its startup value came from a config provider or contains
	// credentials, for example in a URL. It may be nil.
	Hidden func(name string) bool
}

// Lookup returns a setting's value and whether it was set explicitly. It is a BrokerLookup.
func (l BrokerLayers) Lookup(name string) (value string, explicit bool) {
	for _, layer := range []map[string]string{l.Agreed, l.Dynamic, l.DynamicDefault} {
		if value, ok := layer[name]; ok {
			return value, true
		}
	}
	if value, ok := l.static(name); ok {
		return value, true
	}
	value, _ = l.builtIn(name)
	return value, false
}

func (l BrokerLayers) static(name string) (value string, ok bool) {
	if l.Static == nil {
		return "", false
	}
	value, explicit := l.Static(name)
	return value, explicit
}

func (l BrokerLayers) hides(name string) bool { return l.Hidden != nil && l.Hidden(name) }

func (l BrokerLayers) builtIn(name string) (value string, ok bool) {
	if value, ok := l.Defaults[name]; ok {
		return value, true
	}
	if l.Static != nil {
		if value, explicit := l.Static(name); !explicit && value != "" {
			return value, true
		}
	}
	setting, ok := brokerIndex.lookup(name)
	if !ok {
		setting, ok = authorizerIndex.lookup(name)
	}
	return setting.Default, ok && setting.HasDefault
}

// DescribeTopic returns the DescribeConfigs entries of a topic, sorted by name. Internal settings appear only if
// overridden, and the settings that hold the cluster's state never appear.
func DescribeTopic(overrides map[string]string, layers BrokerLayers) []Entry {
	var entries []Entry
	for _, setting := range topicIndex.rows {
		override, overridden := overrides[setting.Name]
		// Hide the cluster's state, so that tools that mirror topic configs do not copy it.
		if setting.Internal && !overridden || IsClusterState(setting.Name) {
			continue
		}
		value := topicValue(setting.Name, overrides, layers.Lookup)
		if setting.Name == MinInsyncReplicas && !overridden {
			value, _ = layers.Lookup(MinInsyncReplicas) // its default depends on the cluster
		}
		entry := Entry{Setting: setting, Value: setting.shown(value), Source: BuiltIn}
		if overridden {
			entry.Synonyms = append(entry.Synonyms, Synonym{setting.Name, setting.shown(override), DynamicTopic})
		}
		if len(setting.Synonyms) > 0 {
			entry.Synonyms = append(entry.Synonyms, layers.synonyms(setting.Synonyms[0], setting.Synonyms)...)
			if !overridden {
				entry.KeptFrom = layers.KeptOrigin(setting.Synonyms[0])
			}
		}
		if len(entry.Synonyms) > 0 {
			entry.Source = entry.Synonyms[0].Source
		}
		entries = append(entries, entry)
	}
	return entries
}

// DescribeBroker returns all settings of a broker, sorted by name. Internal settings and throttles appear only if set.
// The broker's own dynamic settings appear even if the cluster uses another value, so that tools can delete them.
func DescribeBroker(layers BrokerLayers) []Entry {
	layers.Agreed = maps.Clone(layers.Agreed)
	for name := range layers.Dynamic {
		delete(layers.Agreed, name)
	}
	var entries []Entry
	for _, setting := range slices.Concat(brokerIndex.rows, authorizerIndex.rows) {
		value, explicit := layers.Lookup(setting.Name)
		if (setting.Internal || isThrottle(setting.Name)) && !explicit {
			continue
		}
		setting.Sensitive = setting.Sensitive || layers.hides(setting.Name)
		entry := Entry{Setting: setting, Source: BuiltIn, Synonyms: layers.synonyms(setting.Name, setting.Synonyms)}
		if _, hasDefault := layers.builtIn(setting.Name); explicit || hasDefault {
			entry.Value = setting.shown(value)
		}
		if _, own := layers.Dynamic[setting.Name]; !own {
			entry.KeptFrom = layers.KeptOrigin(setting.Name)
		}
		if len(entry.Synonyms) > 0 {
			entry.Source = entry.Synonyms[0].Source
		}
		entries = append(entries, entry)
	}
	return entries
}

// isThrottle reports whether a setting is one of the throttle rates that Kafka lists in DescribeConfigs only while they
// are set. Clients that remove a throttle wait for its entry to disappear.
func isThrottle(name string) bool {
	return strings.HasSuffix(name, ".replication.throttled.rate") ||
		name == "replica.alter.log.dirs.io.max.bytes.per.second"
}

// DescribeBrokerDefaults returns the dynamic cluster-wide defaults, sorted by name.
func DescribeBrokerDefaults(dynamicDefault map[string]string) []Entry {
	var entries []Entry
	for _, name := range slices.Sorted(maps.Keys(dynamicDefault)) {
		setting, _ := LookupBroker(name)
		value := setting.shown(dynamicDefault[name])
		entries = append(entries, Entry{
			Setting: setting, Value: value, Source: DynamicDefaultBroker,
			Synonyms: []Synonym{{name, value, DynamicDefaultBroker}},
		})
	}
	return entries
}

// DescribeKept returns the entries of the kept defaults. They are not dynamic, or a declarative tool would delete them.
func DescribeKept(layers BrokerLayers) (entries []Entry) {
	for _, kept := range layers.Kept {
		setting, _ := LookupBroker(kept.Name)
		entries = append(entries, Entry{
			Setting: setting, Value: setting.shown(kept.Value), Source: StaticBroker, KeptFrom: kept.Origin(),
		})
	}
	return entries
}

// synonyms returns the DescribeConfigs synonyms of the setting name: the values of names in each layer, in order of
// precedence. As in Kafka, the list starts at the first value of name itself. If name has no value in any layer, the
// list is empty and the setting appears as a default, even if one of its synonyms is set.
func (l BrokerLayers) synonyms(name string, names []string) []Synonym {
	var found []Synonym
	add := func(source Source, value func(name string) (string, bool)) {
		for _, synonym := range names {
			text, ok := value(synonym)
			if !ok || len(found) == 0 && synonym != name {
				continue
			}
			setting, _ := LookupBroker(synonym)
			setting.Sensitive = setting.Sensitive || l.hides(synonym)
			found = append(found, Synonym{synonym, setting.shown(text), source})
		}
	}
	from := func(layer map[string]string) func(string) (string, bool) {
		return func(name string) (string, bool) {
			value, ok := layer[name]
			return value, ok
		}
	}
	add(StaticBroker, from(l.Agreed))
	add(DynamicBroker, from(l.Dynamic))
	add(DynamicDefaultBroker, from(l.DynamicDefault))
	add(StaticBroker, l.static)
	add(BuiltIn, l.builtIn)
	return found
}

// shown returns value as DescribeConfigs reports it: nil if the setting is sensitive, and otherwise in canonical form.
func (s Setting) shown(value string) *string {
	if s.Sensitive {
		return nil
	}
	value = Canonical(s.Type, value)
	return &value
}

// Canonical normalizes a valid value as Kafka prints it: white space is trimmed, booleans are lowercased, and duplicate
// list entries are removed.
func Canonical(kind Type, value string) string {
	switch kind {
	case List:
		return strings.Join(ParseList(value), ",")
	case Boolean:
		return strings.ToLower(strings.TrimSpace(value))
	}
	return strings.TrimSpace(value)
}
