package coordination

import (
	"maps"
	"slices"

	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/group/streams"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/config"
)

// groupIntervals holds the resolved timing settings of consumer groups and the settings of streams groups, as of one
// metadata image.
type groupIntervals struct {
	broker consumer.Intervals
	own    map[string]consumer.Intervals // the intervals of groups with overrides, by group id

	streams    streams.Settings
	ownStreams map[string]streams.Settings
}

func (g *groupIntervals) of(group string) consumer.Intervals {
	if own, ok := g.own[group]; ok {
		return own
	}
	return g.broker
}

func (c *Coordinators) streamsSettings(group string) streams.Settings {
	all := c.groupIntervals.Load()
	if own, ok := all.ownStreams[group]; ok {
		return own
	}
	return all.streams
}

func (c *Coordinators) intervalsAt(img *image.Image) *groupIntervals {
	bounds := c.options.Intervals(img)
	all := &groupIntervals{broker: bounds.Default, own: map[string]consumer.Intervals{}}
	ofStreams := c.options.StreamsGroups(img)
	all.streams, all.ownStreams = ofStreams.OfGroup(nil, nil), map[string]streams.Settings{}
	for _, name := range img.GroupConfigNames() {
		unfit := func(setting string, err error) {
			c.options.Logger.Error("ignoring a setting that is no longer valid",
				"group", name, "setting", setting, "err", err)
		}
		all.own[name] = config.IntervalsOfGroup(bounds, img.GroupConfig(name), unfit)
		all.ownStreams[name] = ofStreams.OfGroup(img.GroupConfig(name), unfit)
	}
	return all
}

// applyGroupSettings applies changed group settings, and logs those that have no effect.
func (c *Coordinators) applyGroupSettings(img *image.Image, delta image.Delta) {
	ofBroker := func(changed image.ConfigResource) bool { return !changed.Topic }
	if !delta.Reset && len(delta.GroupConfigsChanged) == 0 && !slices.ContainsFunc(delta.ConfigsChanged, ofBroker) {
		return
	}
	c.groupIntervals.Store(c.intervalsAt(img))
	for _, name := range delta.GroupConfigsChanged {
		var idle []string
		for _, setting := range slices.Sorted(maps.Keys(img.GroupConfig(name))) {
			if known, _ := settings.LookupGroup(setting); known.Effect != settings.Acts {
				idle = append(idle, setting)
			}
		}
		if len(idle) > 0 {
			c.options.Logger.Info("group has settings that have no effect in firn", "group", name, "settings", idle)
		}
	}
}
