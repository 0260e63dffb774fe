package settings

import (
	"strings"
	"testing"
)

// fileOf returns the settings of a file with one line, or none.
func fileOf(line string) BrokerLookup {
	return func(name string) (string, bool) {
		if value, found := strings.CutPrefix(line, name+"="); found {
			return value, true
		}
		return "", false
	}
}

func TestBrokersAgreeOnTheDefaultsThatRemoveRecords(t *testing.T) {
	for _, test := range []struct {
		name, own, other string
		setting, want    string
	}{
		{"a longer value beats the default", "", "log.retention.hours=-1", "retention.ms", "-1"},
		{"a shorter one does not", "", "log.retention.minutes=1", "retention.ms", "604800000"},
		{"not even on the broker that has it", "log.retention.bytes=5", "", "retention.bytes", "-1"},
		{"a shorter one on all does", "log.retention.ms=5", "log.retention.minutes=1", "retention.ms", "60000"},
		{"an early compaction", "log.cleaner.max.compaction.lag.ms=5", "", "max.compaction.lag.ms", "9223372036854775807"},
		{"the longer value wins", "log.retention.ms=5", "log.retention.hours=1", "retention.ms", "3600000"},
		{"no limit wins", "log.retention.bytes=5", "log.retention.bytes=-1", "retention.bytes", "-1"},
		{"tombstones", "", "log.cleaner.delete.retention.ms=999999999", "delete.retention.ms", "999999999"},
		{"undo", "firn.tier.undo.ms=0", "firn.tier.undo.ms=7", UndoMs, "7"},
		{"an unset policy counts", "", "log.cleanup.policy=compact", "cleanup.policy", ""},
		{"the shared policy stays", "", "log.cleanup.policy=compact,delete", "cleanup.policy", "delete"},
		{"local retention may differ", "", "log.local.retention.ms=1", "local.retention.ms", "-2"},
	} {
		cluster := Cluster{Nodes: []Node{
			{ID: 1, Static: Publish(fileOf(test.own), true)}, {ID: 2, Static: Publish(fileOf(test.other), true)},
			{ID: 3, Static: Publish(fileOf("log.retention.ms=999999999999"), false)}, // a controller removes nothing
		}}
		layers := cluster.Apply(BrokerLayers{Static: fileOf(test.own)}, true)
		if got := topicValue(test.setting, nil, layers.Lookup); got != test.want {
			t.Errorf("%s: %s is %q, want %q", test.name, test.setting, got, test.want)
		}
	}
}

func TestDefaultsRemoveNoMoreUntilAllNodesHavePublishedTheirSettings(t *testing.T) {
	for other, want := range map[string]string{"log.retention.ms=-1": "-1", "log.retention.ms=1": "604800000"} {
		cluster := Cluster{Nodes: []Node{
			{ID: 1, Static: Publish(fileOf(""), true)}, {ID: 2, Static: Publish(fileOf(other), true)}, {ID: 3},
		}}
		layers := cluster.Apply(BrokerLayers{Static: fileOf("")}, true)
		if got := topicValue("retention.ms", nil, layers.Lookup); got != want {
			t.Errorf("beside %s, retention.ms is %q, want %q", other, got, want)
		}
	}
}

func TestLocalRetentionIsCappedUnlessTheClientChoseItForATieredTopic(t *testing.T) {
	topic := func(tiered, local string) map[string]string {
		overrides := map[string]string{RemoteStorageEnable: tiered, "retention.ms": "1000"}
		if local != "" {
			overrides["local.retention.ms"] = local
		}
		return overrides
	}
	for _, test := range []struct {
		name, broker  string
		before, after map[string]string
		accepted      bool
	}{
		{"inherited", "log.local.retention.ms=2000", nil, topic("true", ""), true},
		{"inherited without a limit", "log.local.retention.ms=-1", nil, topic(TieredByDefault, ""), true},
		{"an inherited lag", "log.remote.copy.lag.ms=2000", nil, topic(TieredByDefault, ""), true},
		{"created as on Kafka", "", nil, topic(TieredByDefault, "2000"), true},
		{"left as it is", "", topic(TieredByDefault, "2000"), topic(TieredByDefault, "2000"), true},
		{"set later", "", topic(TieredByDefault, ""), topic(TieredByDefault, "2000"), false},
		{"set with tiered storage", "", nil, topic("true", "2000"), false},
	} {
		if err := CheckTopicChange(test.before, test.after, fileOf(test.broker)); (err == nil) != test.accepted {
			t.Errorf("%s: %v", test.name, err)
		}
		cfg, err := ResolveTopic(test.after, fileOf(test.broker))
		if err != nil || cfg.EffectiveLocalRetentionMs() != 1000 || cfg.RemoteCopyLagMs > 1000 {
			t.Errorf("%s: local retention %d, lag %d, %v", test.name, cfg.LocalRetentionMs, cfg.RemoteCopyLagMs, err)
		}
	}
}

func TestBrokerListsItsOwnDynamicValueAlthoughTheClusterUsesAnother(t *testing.T) {
	const name = "log.retention.ms"
	layers := BrokerLayers{Agreed: map[string]string{name: "9"}, Dynamic: map[string]string{name: "5"}}
	if entry := find(t, DescribeBroker(layers), name); *entry.Value != "5" || entry.Source != DynamicBroker {
		t.Errorf("the broker shows %s from source %d", *entry.Value, entry.Source)
	}
	if entry := find(t, DescribeTopic(nil, layers), "retention.ms"); *entry.Value != "9" {
		t.Errorf("a topic shows %s", *entry.Value)
	}
}
