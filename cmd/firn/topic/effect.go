package topic

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/settings"
)

// topicValues holds what decides whether a topic's settings have an effect.
type topicValues struct {
	values   map[string]string // the effective value of each setting
	own      []string          // the settings that the topic overrides
	replicas int               // 0 if unknown
}

func valuesOf(configs []kadm.Config, replicas int) topicValues {
	t := topicValues{values: map[string]string{}, replicas: replicas}
	for _, config := range configs {
		t.add(config.Key, config.Value, config.Source)
	}
	return t
}

func (t *topicValues) add(name string, value *string, source kmsg.ConfigSource) {
	if value == nil {
		return
	}
	t.values[name] = *value
	if source == kmsg.ConfigSourceDynamicTopicConfig {
		t.own = append(t.own, name)
	}
}

// withoutEffect returns a sentence for each of the topic's own settings that has no effect.
func (t *topicValues) withoutEffect() (notes []string) {
	for _, name := range slices.Sorted(slices.Values(t.own)) {
		if note := settings.WhyNoEffect(name, t.values, t.replicas); note != "" {
			notes = append(notes, note)
		}
	}
	return notes
}

// effectNotes returns the notes of `topic describe` about settings without effect.
func (t *topicDescription) effectNotes(configs []kadm.Config) []string {
	if t.Source != nil { // the settings are those of the source cluster
		return nil
	}
	values := valuesOf(configs, t.Replicas)
	// Local retention still applies while tiered storage is being disabled.
	if slices.ContainsFunc(t.Partitions, func(p partitionDescription) bool { return p.TieredEnd != nil }) {
		values.values[remoteStorage] = "true"
	}
	return values.withoutEffect()
}

// warnOfNoEffect adds a warning for each setting that the change sets without effect, or deprives of its effect. Call
// it before making the change. It adds nothing for a topic that cannot be described, since the change then fails too.
func (c Change) warnOfNoEffect(client *cli.Session, names []string, warnings Warnings) {
	if len(c.Values) == 0 {
		return
	}
	for _, name := range cli.SortedKeys(c.Values) { // brokers silently accept the deletion of an unknown setting
		if _, known := settings.LookupTopic(name); !known && c.Values[name] == nil {
			warnings[""] = append(warnings[""], settings.UnknownTopic(name))
		}
	}
	client = client.Within(countTimeout)
	defer client.Cancel(nil)
	topics, _ := DescribeSettings(client, client, names, nil)
	var details kadm.TopicDetails
	if c.Values["min.insync.replicas"] != nil {
		details, _ = client.Admin.ListTopics(client.Ctx, names...)
	}
	for _, topic := range topics {
		if name := topic.ResourceName; topic.ErrorCode == 0 {
			warnings[name] = append(warnings[name], c.withoutEffect(topic.Configs, details[name].Partitions.NumReplicas())...)
		}
	}
}

func (c Change) withoutEffect(configs []kmsg.DescribeConfigsResponseResourceConfig, replicas int) []string {
	before := topicValues{values: map[string]string{}}
	synonyms := map[string][]kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{}
	for i := range configs {
		before.add(configs[i].Name, configs[i].Value, configs[i].Source)
		synonyms[configs[i].Name] = configs[i].ConfigSynonyms
	}
	after := topicValues{values: maps.Clone(before.values), replicas: replicas}
	for name, value := range c.Values {
		after.values[name] = c.resolve(name, synonyms[name])
		if value != nil {
			after.own = append(after.own, name)
		}
	}
	if settings.IsTiered(before.values) { // if the change disables tiered storage, local retention decides what stays
		after.values[remoteStorage] = "true"
	}
	if hold, changed := after.values[settings.Hold]; changed { // suspending retention is the purpose of a hold
		before.values[settings.Hold] = hold
	}
	for _, name := range before.own {
		if _, changed := c.Values[name]; !changed && settings.WhyNoEffect(name, before.values, replicas) == "" {
			after.own = append(after.own, name)
		}
	}
	return after.withoutEffect()
}
