package restore

import (
	"maps"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
)

func TestSettingsThatProtectHistoryAreKept(t *testing.T) {
	type configs = map[string]string
	const week, retention = "604800000", "log.retention.ms"
	byAge := func(value, safe string, known bool, topics ...string) []Limit {
		return []Limit{{Name: retention, TopicSetting: "retention.ms", Value: value, Safe: safe, Known: known, KeptOn: topics}}
	}
	forever, own := configs{retention: "-1"}, configs{"retention.ms": "-1"}
	for name, test := range map[string]struct {
		oldStatic, oldDynamic, static, dynamic, topic configs
		oldBrokers                                    map[string]configs
		existing                                      bool
		want                                          []Limit
		wantKept                                      string // the recorded default of retention.ms
		wantTopic                                     configs
	}{
		"the default deletes more": {oldStatic: forever, want: byAge(week, "-1", true), wantKept: "-1"},
		"the default deletes less": {oldStatic: configs{retention: "1000"}, wantKept: "1000"},
		"the node sets the same":   {oldStatic: forever, static: configs{"log.retention.hours": "-1"}, wantKept: "-1"},
		"a dynamic default wins":   {oldStatic: forever, oldDynamic: configs{retention: "5"}, wantKept: "5"},
		"the node sets less": {
			oldStatic: forever, static: configs{"log.retention.hours": "24"}, want: byAge("86400000", "-1", true), wantKept: "-1",
		},
		"another broker kept more": {
			oldDynamic: configs{retention: "5"}, oldBrokers: map[string]configs{"1": nil, "2": forever},
			want: byAge("5", "-1", true), wantKept: "-1",
		},
		"the only broker kept less": {
			oldStatic: forever, oldBrokers: map[string]configs{"1": {retention: "5"}}, wantKept: "5",
		},
		"an older checkpoint":         {want: byAge(week, "-1", false), wantKept: "-1"},
		"the topic has its own limit": {topic: configs{"retention.ms": "5"}, wantTopic: configs{"retention.ms": "5"}},
		"a limit of the size": {
			static: configs{retention: "-1", "log.retention.bytes": "100"}, wantKept: "-1",
			want: []Limit{{Name: "log.retention.bytes", TopicSetting: "retention.bytes", Value: "100", Safe: "-1"}},
		},
		"compaction was the default": {
			oldStatic: configs{retention: week, "log.cleanup.policy": "compact"}, wantKept: week,
			want: []Limit{{Name: "log.cleanup.policy", TopicSetting: "cleanup.policy", Value: "delete", Safe: "compact", Known: true}},
		},
		"a longer undo": {
			oldStatic: configs{retention: week, settings.DefaultUndoMs: "999999999"}, wantKept: week,
			want: []Limit{{Name: settings.DefaultUndoMs, TopicSetting: settings.UndoMs, Value: "259200000", Safe: "999999999", Known: true}},
		},
		"an existing node": {existing: true, oldStatic: forever, want: byAge(week, "-1", true, "events"), wantTopic: own},
		"an existing node sets less": {
			existing: true, oldStatic: forever, static: configs{retention: "5"}, want: byAge("5", "-1", true, "events"), wantTopic: own,
		},
		"an existing node, and an old dynamic default": {
			existing: true, oldDynamic: forever, want: byAge(week, "-1", true, "events"), wantTopic: own,
		},
		"an existing node's dynamic default, and an older checkpoint": {
			existing: true, dynamic: configs{retention: "5"}, want: byAge("5", "-1", false, "events"), wantTopic: own,
		},
	} {
		plan := planOf(Partition{End: 20})
		root := &plan.Checkpoint
		root.StaticConfigs, root.BrokerConfigs, root.SingleBrokerConfigs = test.oldStatic, test.oldDynamic, test.oldBrokers
		if len(test.oldBrokers) == 1 {
			root.Addresses = []checkpoint.Address{{Broker: 1}}
		}
		plan.Topics[0].Configs = test.topic
		layers := settings.BrokerLayers{DynamicDefault: test.dynamic, Static: settings.BrokerLayers{Dynamic: test.static}.Lookup}
		got := plan.ProtectHistory(Target{NodeID: "1", Layers: layers, Existing: test.existing})
		if diff := cmp.Diff(test.want, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
		kept, _ := settings.KeptIn(root.SingleBrokerConfigs[image.DefaultsName], "retention.ms")
		if kept.Value != test.wantKept || !maps.Equal(plan.Topics[0].Configs, test.wantTopic) {
			t.Errorf("%s: the cluster keeps %q, and the topic gets %v", name, kept.Value, plan.Topics[0].Configs)
		}
	}
}
