package topic

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/removal"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/tagged"
)

const (
	retentionMs   = "retention.ms"
	remoteStorage = "remote.storage.enable"
)

// Change is a change to the settings of topics, or to the broker settings that topics inherit.
type Change struct {
	Values map[string]*string // nil deletes a setting
	Source kmsg.ConfigSource  // the config level that changes: topic, broker or cluster default
	Broker int32              // the broker, if Source is a per-broker config
	DryRun bool

	// The brokers' log.retention.minutes and log.retention.hours, set if the change may make topics fall back to them.
	static map[string]string
}

// ParseChanges reads the arguments of -c and --delete into the Values of a Change.
func ParseChanges(sets, deletes []string) (map[string]*string, error) {
	configs, err := ParseConfigs(sets)
	if err != nil {
		return nil, err
	}
	values := pointers(configs)
	for _, key := range deletes {
		if values[key] != nil {
			return nil, fmt.Errorf("setting %s is both set and deleted", key)
		}
		if strings.TrimSpace(key) == "" || strings.Contains(key, "=") {
			return nil, fmt.Errorf("%q is not a setting name: --delete takes only KEY", key)
		}
		values[key] = nil
	}
	return values, nil
}

func pointers(configs map[string]string) map[string]*string {
	values := make(map[string]*string, len(configs))
	for key, value := range configs {
		values[key] = &value
	}
	return values
}

// touches reports whether the change sets or deletes the named topic setting or, for a broker-level change, a broker
// setting that provides its default.
func (c Change) touches(name string) bool {
	names := []string{name}
	if c.Source != kmsg.ConfigSourceDynamicTopicConfig {
		setting, _ := settings.LookupTopic(name)
		names = setting.Synonyms
	}
	return slices.ContainsFunc(names, func(name string) bool {
		_, found := c.Values[name]
		return found
	})
}

// apply returns the values of a topic's removal.Settings before and after the change. configs must come from a
// DescribeConfigs request with IncludeSynonyms.
func (c Change) apply(configs []kmsg.DescribeConfigsResponseResourceConfig) (before, after map[string]string) {
	before, after = map[string]string{}, map[string]string{}
	for _, name := range removal.Settings() {
		var synonyms []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym
		for i := range configs {
			if configs[i].Name == name && configs[i].Value != nil {
				before[name], synonyms = *configs[i].Value, c.remaining(&configs[i])
			}
		}
		after[name] = before[name]
		if c.touches(name) {
			after[name] = c.resolve(name, synonyms)
		}
	}
	return before, after
}

// remaining returns the synonyms of a topic's setting without a kept default, which comes first, if the change ends it.
func (c Change) remaining(config *kmsg.DescribeConfigsResponseResourceConfig,
) []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym {
	synonyms := config.ConfigSynonyms
	if c.Source != kmsg.ConfigSourceDynamicTopicConfig && tagged.KeptFrom(config) != "" && len(synonyms) > 0 {
		return synonyms[1:]
	}
	return synonyms
}

// resolve returns the value that a topic setting has after the change.
func (c Change) resolve(name string, synonyms []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym) string {
	first := func(name string, sources ...kmsg.ConfigSource) (string, bool) {
		for _, source := range sources {
			var value *string
			for _, synonym := range synonyms {
				if synonym.Name == name && synonym.Source == source {
					value = synonym.Value
				}
			}
			if changed, found := c.Values[name]; found && source == c.Source {
				value = changed
			}
			if value != nil {
				return *value, true
			}
		}
		return "", false
	}
	if own, found := first(name, kmsg.ConfigSourceDynamicTopicConfig); found {
		return own
	}
	inherited, _ := settings.TopicDefault(name, func(name string) (string, bool) {
		if value, found := c.static[name]; found {
			return value, true
		}
		return first(name, kmsg.ConfigSourceDynamicBrokerConfig, kmsg.ConfigSourceDynamicDefaultBrokerConfig,
			kmsg.ConfigSourceStaticBrokerConfig)
	})
	return inherited
}
