package restore

import (
	"maps"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// Target describes the node into which a plan's topics are restored.
type Target struct {
	NodeID string
	// Layers are the node's broker settings. A node with new data directories has only static settings.
	Layers settings.BrokerLayers
	// Existing is true if the node already belongs to a cluster, whose defaults must not change.
	Existing bool
}

// Limit is a broker setting whose value on the restored node may delete more records than its value in the lost
// cluster, which the restore therefore keeps.
type Limit struct {
	Name         string // the broker setting's name
	TopicSetting string // the topic setting that defaults to it
	Value        string // the value on the restored node
	// Safe is the lost cluster's value if Known is true, and otherwise a value that deletes nothing.
	Safe  string
	Known bool
	// KeptOn lists the topics on which the restore sets the value Safe. If it is empty, Safe is the cluster's default.
	KeptOn []string
}

// ProtectHistory adjusts a plan's settings so that the target's defaults do not delete records that the lost cluster
// retained. A new cluster keeps the old defaults, and topics that are added to an existing one get them as their own
// settings. It returns the differences to report to the operator.
func (p *Plan) ProtectHistory(target Target) (limits []Limit) {
	root, layers := &p.Checkpoint, target.Layers
	if !target.Existing {
		layers.DynamicDefault, layers.Dynamic = root.BrokerConfigs, root.SingleBrokerConfigs[target.NodeID]
	}
	old := root.RemovalDefaults()
	for _, name := range settings.Removing() {
		limit, topics := Limit{Name: settings.DefaultOf(name), TopicSetting: name}, p.inheriting(name)
		limit.Value, _ = settings.RemovingValue(name, nil, layers.Lookup)
		limit.Safe, limit.Known = old[limit.Name]
		if !limit.Known {
			if len(topics) == 0 || name != "retention.ms" && name != "retention.bytes" {
				continue
			}
			limit.Safe, old[limit.Name] = "-1", "-1"
		}
		if !settings.RemovesMore(name, limit.Value, limit.Safe) || target.Existing && len(topics) == 0 {
			continue
		}
		if target.Existing {
			for _, topic := range topics {
				topic.Configs, limit.KeptOn = with(topic.Configs, name, limit.Safe), append(limit.KeptOn, topic.Name)
			}
		}
		limits = append(limits, limit)
	}
	if !target.Existing { // all of them, because the node may start with other settings than the restore has
		pinned := settings.Pin(root.SingleBrokerConfigs[image.DefaultsName], old, settings.FromRestore)
		root.SingleBrokerConfigs = with(root.SingleBrokerConfigs, image.DefaultsName, pinned)
	}
	return limits
}

// inheriting returns the topics that do not override topicSetting.
func (p *Plan) inheriting(topicSetting string) (topics []*Topic) {
	for i := range p.Topics {
		if _, set := p.Topics[i].Configs[topicSetting]; !set {
			topics = append(topics, &p.Topics[i])
		}
	}
	return topics
}

// with returns a copy of configs in which name is set to value.
func with[V any](configs map[string]V, name string, value V) map[string]V {
	next := map[string]V{}
	maps.Copy(next, configs)
	next[name] = value
	return next
}
