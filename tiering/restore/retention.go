package restore

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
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
// cluster.
type Limit struct {
	Name         string // the broker setting's name
	TopicSetting string // the topic setting that defaults to it
	Value        string // the value on the restored node
	// Safe is the lost cluster's value if Known is true, and otherwise a value that deletes nothing.
	Safe  string
	Known bool
	// Kept is true if the restore applies the value Safe: to the topics in KeptOn or, if that is empty, as a dynamic
	// cluster default.
	Kept   bool
	KeptOn []string
	// Expiring lists the topics whose restored records retention would delete at once. It is empty if Kept is true.
	Expiring []string
}

const (
	cleanupPolicy  = "cleanup.policy"
	retentionMs    = "retention.ms"
	retentionBytes = "retention.bytes"
	unlimited      = "-1"
)

// ProtectHistory adjusts a plan's settings so that the target's defaults do not delete records that the lost cluster
// retained. It does not override values set in the target's static configuration. It returns the differences to report
// to the operator.
func (p *Plan) ProtectHistory(target Target, nowMs int64) (limits []Limit) {
	for _, name := range []string{
		cleanupPolicy, retentionMs, retentionBytes, "delete.retention.ms", "min.compaction.lag.ms", settings.UndoMs,
	} {
		limit, differs := p.compareLimit(target, name)
		if !differs {
			continue
		}
		_, explicit := defaultOf(target.Layers.Lookup, name)
		if limit.Known && (!explicit || isDynamic(target.Layers, limit.Name)) {
			p.keep(target, &limit, p.inheriting(name))
		}
		limits = append(limits, limit)
	}
	layers := target.Layers
	if !target.Existing {
		layers.DynamicDefault = p.Checkpoint.BrokerConfigs
		layers.Dynamic = p.Checkpoint.SingleBrokerConfigs[target.NodeID]
	}
	for i := range limits {
		limit := &limits[i]
		if limit.Kept {
			continue
		}
		expiring := slices.DeleteFunc(p.inheriting(limit.TopicSetting), func(topic *Topic) bool {
			return !topic.expiresBy(limit.TopicSetting, layers.Lookup, nowMs)
		})
		// The operator cannot change a dynamic setting before the node starts, so apply the safe value now.
		if len(expiring) > 0 && isDynamic(target.Layers, limit.Name) {
			p.keep(target, limit, expiring)
		} else {
			limit.Expiring = namesOf(expiring)
		}
	}
	return slices.DeleteFunc(limits, func(l Limit) bool { return !l.Known && !l.Kept && len(l.Expiring) == 0 })
}

// compareLimit reports whether the target's default for a topic setting deletes more records than the lost cluster's
// did. If the old default is unknown, it assumes so for retention.ms and retention.bytes. It returns false if no topic
// added to an existing cluster inherits the default, or if a new cluster gets the old default as a dynamic setting.
func (p *Plan) compareLimit(target Target, topicSetting string) (limit Limit, differs bool) {
	root := &p.Checkpoint
	setting, _ := settings.LookupTopic(topicSetting)
	limit = Limit{Name: setting.Synonyms[0], TopicSetting: topicSetting}
	old := settings.BrokerLayers{
		DynamicDefault: root.BrokerConfigs, Dynamic: root.SingleBrokerConfigs[target.NodeID],
		Static: func(name string) (string, bool) {
			value, found := root.StaticConfigs[name]
			return value, found
		},
	}
	if target.Existing && len(p.inheriting(topicSetting)) == 0 || !target.Existing && isDynamic(old, limit.Name) {
		return limit, false // no topic inherits the default, or the restore preserves it
	}
	limit.Value, _ = defaultOf(target.Layers.Lookup, topicSetting)
	old.Dynamic = nil
	if limit.Safe, limit.Known = defaultOf(old.Lookup, topicSetting); !limit.Known {
		limit.Safe = unlimited
		return limit, topicSetting == retentionMs || topicSetting == retentionBytes
	}
	for _, broker := range slices.Sorted(maps.Keys(root.SingleBrokerConfigs)) {
		value, set := root.SingleBrokerConfigs[broker][limit.Name]
		published := strings.HasPrefix(broker, "-") // such an entry holds a node's static settings
		if set && !published && deletesMore(topicSetting, limit.Safe, value) {
			limit.Safe = value
		}
	}
	return limit, deletesMore(topicSetting, limit.Value, limit.Safe)
}

// defaultOf returns the default that a broker's settings define for a topic setting. explicit is true if one of the
// setting's broker-level synonyms is set.
func defaultOf(broker settings.BrokerLookup, topicSetting string) (value string, explicit bool) {
	setting, _ := settings.LookupTopic(topicSetting)
	explicit = slices.ContainsFunc(setting.Synonyms, func(name string) bool {
		_, set := broker(name)
		return set
	})
	if value, _ = broker(setting.Synonyms[0]); topicSetting == retentionMs { // its synonyms may be in minutes or hours
		config, _ := settings.ResolveTopic(nil, broker) // the values were validated when they were set
		value = strconv.FormatInt(config.RetentionMs, 10)
	}
	return value, explicit
}

func isDynamic(layers settings.BrokerLayers, name string) bool {
	_, own := layers.Dynamic[name]
	_, shared := layers.DynamicDefault[name]
	return own || shared
}

// deletesMore reports whether setting topicSetting to value would delete records that setting it to other would keep.
func deletesMore(topicSetting, value, other string) bool {
	if topicSetting == cleanupPolicy {
		return slices.ContainsFunc(settings.ParseList(value), func(policy string) bool {
			return !slices.Contains(settings.ParseList(other), policy)
		})
	}
	limit, _ := settings.ParseLong(value)
	otherLimit, _ := settings.ParseLong(other)
	return limit >= 0 && (otherLimit < 0 || limit < otherLimit)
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

func (p *Plan) keep(target Target, limit *Limit, topics []*Topic) {
	limit.Kept = true
	if !target.Existing {
		p.Checkpoint.BrokerConfigs = with(p.Checkpoint.BrokerConfigs, limit.Name, limit.Safe)
		return
	}
	for _, topic := range topics {
		topic.Configs = with(topic.Configs, limit.TopicSetting, limit.Safe)
	}
	limit.KeptOn = namesOf(topics)
}

// with returns a copy of configs in which name is set to value.
func with(configs map[string]string, name, value string) map[string]string {
	next := map[string]string{}
	maps.Copy(next, configs)
	next[name] = value
	return next
}

func namesOf(topics []*Topic) (names []string) {
	for _, topic := range topics {
		names = append(names, topic.Name)
	}
	return names
}

// expiresBy reports whether topicSetting would make retention delete some of the topic's restored records immediately.
func (t *Topic) expiresBy(topicSetting string, broker settings.BrokerLookup, nowMs int64) bool {
	config, err := settings.ResolveTopic(t.Configs, broker)
	if err != nil || !config.CleanupDelete || config.Hold {
		return false
	}
	byAge := config.RetentionMs >= 0 && (topicSetting == retentionMs || topicSetting == cleanupPolicy)
	bySize := config.RetentionBytes >= 0 && (topicSetting == retentionBytes || topicSetting == cleanupPolicy)
	for i := range t.Partitions {
		partition := &t.Partitions[i]
		shown := slices.IndexFunc(partition.Items, func(item command.Item) bool {
			return item.Summary().EndOffset > partition.VisibleStart()
		})
		if shown < 0 {
			continue
		}
		first, all := partition.Items[shown].Summary(), command.Summarize(partition.Items[shown:])
		if at := firstExpiresFrom(first); byAge && at >= 0 && nowMs-at > config.RetentionMs {
			return true
		}
		if bySize && all.DataBytes-config.RetentionBytes >= first.DataBytes/max(first.Segments, 1) {
			return true
		}
	}
	return false
}

// firstExpiresFrom returns the time from which retention measures the age of a manifest item's first segment, or -1 if
// it is unknown. For a manifest object, it uses the time of the oldest record instead of reading the object.
func firstExpiresFrom(item command.Summary) int64 {
	written, appended := item.MaxTimestamp, item.LastAppendedAt
	if item.Level > 0 && max(item.MinTimestamp, item.FirstAppendedAt) >= 0 {
		written, appended = item.MinTimestamp, item.FirstAppendedAt
	}
	return earlierKnown(written, appended)
}

// earlierKnown returns the earlier of two times, ignoring a negative (unknown) one.
func earlierKnown(a, b int64) int64 {
	if a < 0 || b < 0 {
		return max(a, b)
	}
	return min(a, b)
}
