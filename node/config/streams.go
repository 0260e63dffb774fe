package config

import (
	"slices"
	"time"

	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/group/streams"
	"github.com/firnlog/firn/internal/settings"
)

// StreamsGroups holds the default settings of streams groups, and the bounds for per-group overrides.
type StreamsGroups struct {
	Default               streams.Settings
	Min, Max              consumer.Intervals
	MaxStandbys           int
	MinTaskOffsetInterval time.Duration
}

func streamsRows(s *StreamsGroups) []row {
	none, all := consumer.Intervals{}, consumer.Intervals{Session: longest, Heartbeat: longest, Assignment: longest}
	return slices.Concat([]row{
		{"group.streams.max.size", into(&s.Default.MaxSize, integer)},
		{"group.streams.max.standby.replicas", into(&s.MaxStandbys, integer)},
		{"group.streams.min.task.offset.interval.ms", into(&s.MinTaskOffsetInterval, milliseconds)},
	},
		streamsGroupRows("group.streams.", &s.Default, none, all),
		intervalRows("group.streams.min.", &s.Min, none, all),
		intervalRows("group.streams.max.", &s.Max, none, all))
}

// streamsGroupRows returns the rows for the streams settings that exist both as broker defaults and as per-group
// overrides.
func streamsGroupRows(prefix string, of *streams.Settings, lowest, highest consumer.Intervals) []row {
	return append(intervalRows(prefix, &of.Intervals, lowest, highest),
		row{prefix + "initial.rebalance.delay.ms", into(&of.InitialDelay, milliseconds)},
		row{prefix + "num.standby.replicas", into(&of.Standbys, integer)},
		row{prefix + "task.offset.interval.ms", into(&of.TaskOffsetInterval, milliseconds)},
		row{prefix + "acceptable.recovery.lag", into(&of.AcceptableRecoveryLag, settings.ParseLong)},
		row{prefix + "rack.aware.assignment.tags", into(&of.RequiredTags, list)})
}

// OfGroup returns the defaults, overridden by the group configs in own and clamped to the broker's current bounds. An
// invalid override is passed to the unfit callback and skipped.
func (s *StreamsGroups) OfGroup(own map[string]string, unfit func(setting string, err error)) streams.Settings {
	group := s.Default
	overlay(streamsGroupRows("streams.", &group, s.Min, s.Max), own, unfit)
	group.Standbys = min(group.Standbys, s.MaxStandbys)
	group.TaskOffsetInterval = max(group.TaskOffsetInterval, s.MinTaskOffsetInterval)
	return group
}
