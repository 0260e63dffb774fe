package config

import (
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/internal/properties"
	"github.com/firnlog/firn/internal/settings"
)

// Altered returns c with dynamic settings (KIP-226) applied. Later layers take precedence. Topic defaults are skipped,
// because Config has no fields for them. A stored value that would lock clients out or stop the broker is replaced by
// the nearest safe value, and an invalid value is ignored; notes describes each such case.
func Altered(c Config, layers ...map[string]string) (altered Config, notes []string) {
	altered = c
	note := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	fields := map[string]row{}
	for _, row := range rows(&altered) {
		if setting, _ := settings.LookupBroker(row.name); !setting.ReadOnly {
			fields[row.name] = row
		}
	}
	for _, layer := range layers {
		for _, name := range slices.Sorted(maps.Keys(layer)) {
			value := settings.NearestRunning(name, layer[name])
			if value != layer[name] {
				note("%s=%s would lock out clients or stop the broker: using %s instead", name, layer[name], value)
			}
			field, known := fields[name]
			if !known {
				field, known = listenerLimitRow(&altered.Server.ConnectionLimits, name)
			}
			if !known {
				continue
			}
			if err := field.set(value); err != nil {
				// The value was stored by an earlier release with looser validation.
				note("%s=%s is no longer valid and is ignored: %v", name, layer[name], err)
			}
		}
	}
	limits := &altered.Server.ConnectionLimits
	changed := limits.MaxConnectionsPerIP != c.Server.MaxConnectionsPerIP ||
		!maps.Equal(limits.MaxConnectionsPerIPOverrides, c.Server.MaxConnectionsPerIPOverrides)
	if changed && !settings.Reachable(limits.MaxConnectionsPerIP, limits.MaxConnectionsPerIPOverrides) {
		note("max.connections.per.ip=%d would lock out every client: using %d instead", limits.MaxConnectionsPerIP,
			settings.ReachablePerAddress)
		limits.MaxConnectionsPerIP = settings.ReachablePerAddress
	}
	return altered, notes
}

// ActsWhenAltered reports whether a dynamic change of a setting takes effect. Tools may alter config.providers, as in
// Kafka, but only its startup value is used: a request must never make a node read a file.
func ActsWhenAltered(setting settings.Setting) bool {
	return setting.Effect == settings.Acts && !setting.ReadOnly && setting.Name != properties.ProvidersSetting
}

// IntervalsOfGroup returns a consumer group's timing settings: the defaults in all, overridden by the group configs in
// own. As in Kafka, overrides are clamped to the broker's current bounds, which may have changed since they were set.
// An invalid override is passed to the unfit callback and skipped.
func IntervalsOfGroup(
	all GroupIntervals, own map[string]string, unfit func(setting string, err error),
) consumer.Intervals {
	intervals := all.Default
	overlay(intervalRows("consumer.", &intervals, all.Min, all.Max), own, unfit)
	return intervals
}

// overlay sets each field for which own, a group's configs, contains a value. It calls unfit for invalid values.
func overlay(fields []row, own map[string]string, unfit func(setting string, err error)) {
	for _, row := range fields {
		value, ok := own[row.name]
		if !ok {
			continue
		}
		if err := row.set(value); err != nil {
			unfit(row.name, err)
		}
	}
}
