package restore

import (
	"maps"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
)

func TestSettingsThatProtectHistoryAreKeptOrReported(t *testing.T) {
	type configs = map[string]string
	const day, week = 86_400_000, "604800000"
	byAge := func(value, safe string, known bool) Limit {
		return Limit{Name: "log.retention.ms", TopicSetting: "retention.ms", Value: value, Safe: safe, Known: known}
	}
	kept := func(l Limit, topics ...string) Limit { l.Kept, l.KeptOn = true, topics; return l }
	expiring := func(l Limit) Limit { l.Expiring = []string{"events"}; return l }
	forever := configs{"log.retention.ms": "-1"}
	for name, test := range map[string]struct {
		oldStatic, oldDynamic, static, dynamic, topic configs
		existing                                      bool
		want                                          []Limit
		wantDefaults, wantTopic                       configs
	}{
		"the default deletes more": {
			oldStatic: forever, want: []Limit{kept(byAge(week, "-1", true))}, wantDefaults: forever,
		},
		"the default deletes less":       {oldStatic: configs{"log.retention.ms": "1000"}},
		"the node sets the same":         {oldStatic: forever, static: configs{"log.retention.hours": "-1"}},
		"a dynamic default wins":         {oldStatic: forever, oldDynamic: configs{"log.retention.ms": "5"}, wantDefaults: configs{"log.retention.ms": "5"}},
		"the node sets less":             {oldStatic: forever, static: configs{"log.retention.hours": "24"}, want: []Limit{expiring(byAge("86400000", "-1", true))}},
		"the node sets less, but enough": {oldStatic: forever, static: configs{"log.retention.hours": "2400"}, want: []Limit{byAge("8640000000", "-1", true)}},
		"an older checkpoint":            {want: []Limit{expiring(byAge(week, "-1", false))}},
		"the topic has its own limit":    {topic: configs{"retention.ms": "5"}, wantTopic: configs{"retention.ms": "5"}},
		"the topic is held":              {topic: configs{settings.Hold: "true"}, wantTopic: configs{settings.Hold: "true"}},
		"a limit of the size": {
			static: configs{"log.retention.ms": "-1", "log.retention.bytes": "100"},
			want:   []Limit{expiring(Limit{Name: "log.retention.bytes", TopicSetting: "retention.bytes", Value: "100", Safe: "-1"})},
		},
		"compaction was the default": {
			oldStatic:    configs{"log.cleanup.policy": "compact"}, // so no record expires
			want:         []Limit{kept(Limit{Name: "log.cleanup.policy", TopicSetting: "cleanup.policy", Value: "delete", Safe: "compact", Known: true})},
			wantDefaults: configs{"log.cleanup.policy": "compact"},
		},
		"a longer undo": {
			oldStatic:    configs{"log.retention.ms": week, settings.DefaultUndoMs: "999999999"},
			want:         []Limit{kept(Limit{Name: settings.DefaultUndoMs, TopicSetting: settings.UndoMs, Value: "259200000", Safe: "999999999", Known: true})},
			wantDefaults: configs{settings.DefaultUndoMs: "999999999"},
		},
		"an existing node": {
			existing: true, oldStatic: forever, want: []Limit{kept(byAge(week, "-1", true), "events")}, wantTopic: configs{"retention.ms": "-1"},
		},
		"an existing node, and an old dynamic default": {
			existing: true, oldDynamic: forever, wantDefaults: forever,
			want: []Limit{kept(byAge(week, "-1", true), "events")}, wantTopic: configs{"retention.ms": "-1"},
		},
		"an existing node's dynamic default, and an older checkpoint": {
			existing: true, dynamic: configs{"log.retention.ms": "5"},
			want: []Limit{kept(byAge("5", "-1", false), "events")}, wantTopic: configs{"retention.ms": "-1"},
		},
	} {
		plan := planOf(Partition{End: 20, Items: []command.Item{
			command.SegmentEntry{EndOffset: 10, DataBytes: 100, MaxTimestamp: 10 * day, LastAppendedAt: 99 * day},
			command.SegmentEntry{BaseOffset: 10, EndOffset: 20, DataBytes: 100, MaxTimestamp: 99 * day, LastAppendedAt: 99 * day},
		}})
		plan.Checkpoint.StaticConfigs, plan.Checkpoint.BrokerConfigs = test.oldStatic, test.oldDynamic
		plan.Topics[0].Configs = test.topic
		layers := settings.BrokerLayers{DynamicDefault: test.dynamic, Static: func(name string) (string, bool) {
			value, set := test.static[name]
			return value, set
		}}
		got := plan.ProtectHistory(Target{NodeID: "1", Layers: layers, Existing: test.existing}, 100*day)
		if diff := cmp.Diff(test.want, append([]Limit(nil), got...)); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
		if !maps.Equal(plan.Checkpoint.BrokerConfigs, test.wantDefaults) || !maps.Equal(plan.Topics[0].Configs, test.wantTopic) {
			t.Errorf("%s: the cluster gets %v, and the topic %v", name, plan.Checkpoint.BrokerConfigs, plan.Topics[0].Configs)
		}
	}
}

func TestOldRecordsInASealedPartOfTheManifestAreReported(t *testing.T) {
	const day = 86_400_000
	plan := planOf(Partition{End: 20, Items: []command.Item{command.Reference{
		Level: command.LevelLeaf, EndOffset: 20, Segments: 128,
		MinTimestamp: day, FirstAppendedAt: day, MaxTimestamp: 99 * day, LastAppendedAt: 99 * day,
	}}})
	if got := plan.ProtectHistory(Target{}, 100*day); len(got) != 1 || len(got[0].Expiring) != 1 {
		t.Errorf("%+v", got)
	}
}
