package config

import (
	"slices"

	"github.com/firnlog/firn/broker/group/consumer"
)

func shareGroupRows(c *Config) []row {
	unbounded := GroupIntervals{Max: consumer.Intervals{Session: longest, Heartbeat: longest}}
	return slices.Concat([]row{{"group.share.max.size", into(&c.Groups.Share.MaxSize, integer)}},
		shareIntervalRows("group.share.", &c.ShareIntervals.Default, unbounded),
		shareIntervalRows("group.share.min.", &c.ShareIntervals.Min, unbounded),
		shareIntervalRows("group.share.max.", &c.ShareIntervals.Max, unbounded))
}

func shareIntervalRows(prefix string, of *consumer.Intervals, bounds GroupIntervals) []row {
	return slices.DeleteFunc(intervalRows(prefix, of, bounds.Min, bounds.Max), func(r row) bool {
		return r.name == prefix+"assignment.interval.ms"
	})
}

// IntervalsOfShareGroup returns a share group's session timeout and heartbeat interval: the defaults in all, overridden
// by the group configs in own. Overrides are clamped to all.Min and all.Max.
func IntervalsOfShareGroup(all GroupIntervals, own map[string]string) consumer.Intervals {
	intervals := all.Default
	for _, row := range shareIntervalRows("share.", &intervals, all) {
		if value, set := own[row.name]; set {
			_ = row.set(value) // it was validated when it was stored
		}
	}
	return intervals
}
