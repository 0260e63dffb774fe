package settings

import (
	"maps"
	"strconv"
	"strings"
	"testing"
)

// Each step lists the files of the brokers 1, 2, ..., separated by spaces: "-" is an empty file, "?" a broker that has
// not published its file, and "x" one that is not registered. The step "restore" pins the values.
func TestOnlyAStatementShortensADefault(t *testing.T) {
	const week = "604800000"
	for name, test := range map[string]struct {
		setting    string
		steps      []string
		want, from string
	}{
		"a longer line disappears":     {"retention.ms", []string{"-1", "-"}, "-1", "1"},
		"a shorter line disappears":    {"retention.ms", []string{"5", "-"}, week, ""},
		"the line returns":             {"retention.ms", []string{"-1", "-", "-1"}, "-1", ""},
		"a shorter line follows":       {"retention.ms", []string{"-1", "-", "5", "-"}, week, ""},
		"the only line disappears":     {"retention.ms", []string{"- - -1", "- - -"}, "-1", "3"},
		"a rolling change has begun":   {"retention.ms", []string{"-1 -1 -1", "5 -1 -1", "5 5 -1"}, "-1", ""},
		"a rolling change ends":        {"retention.ms", []string{"-1 -1", "5 -1", "5 5"}, "5", ""},
		"a rolling change drops it":    {"retention.ms", []string{"-1 -1", "5 -1", "5 -"}, "-1", "2"},
		"its broker is unregistered":   {"retention.ms", []string{"-1 5 5", "x 5 5", "x 5 5 5"}, "-1", "1"},
		"only the odd broker is left":  {"retention.ms", []string{"- - 5", "x - 5", "x x 5"}, week, "2"},
		"another broker has it too":    {"retention.ms", []string{"-1 -1 5", "x -1 5", "x 5 5"}, "5", ""},
		"a joining broker is unknown":  {"retention.ms", []string{"5 5", "5 5 ?"}, week, ""},
		"it leaves before publishing":  {"retention.ms", []string{"5 5", "5 5 ?", "5 5"}, "5", ""},
		"a restore meets a sample":     {"retention.ms", []string{"-1", "restore", "5", "5 5", "6 6"}, "-1", FromRestore},
		"it had the built-in default":  {"retention.bytes", []string{"-", "restore", "?", "5"}, "-1", FromRestore},
		"a short pin meets a start":    {"retention.ms", []string{"5", "restore", "?", "5"}, "5", ""},
		"it meets one slow broker":     {"retention.ms", []string{"5 5", "restore", "5 ?", "5 5"}, "5", ""},
		"no broker has published yet":  {UndoMs, []string{"5", "restore", "?"}, "5", ""},
		"one broker has not published": {"retention.ms", []string{"5 5", "restore", "5 ?"}, "5", ""},
		"it meets an empty file":       {"retention.ms", []string{"5 5", "restore", "- ?"}, week, ""},
		"that file gets the line":      {"retention.ms", []string{"5 5", "restore", "- 4", "5 5"}, "5", ""},
		"it meets a longer line":       {"retention.ms", []string{"5 5", "restore", "-1 4", "- 4"}, "-1", FromRestore},
		"the files catch up":           {"retention.ms", []string{"-1", "restore", "5", "-1", "5"}, "5", ""},
		"compaction stays the default": {"cleanup.policy", []string{"compact", "-"}, "compact", "1"},
		"compaction is not kept on":    {"cleanup.policy", []string{"compact,delete", "-"}, "delete", ""},
		"compaction is rolled out":     {"cleanup.policy", []string{"- -", "compact -", "compact compact"}, "compact", ""},
		"compaction is taken back":     {"cleanup.policy", []string{"- -", "compact -", "- -"}, "", "1"},
		"tombstones":                   {"delete.retention.ms", []string{"99999999", "-"}, "99999999", "1"},
		"the least lag":                {"min.compaction.lag.ms", []string{"7", "-"}, "7", "1"},
		"undo":                         {UndoMs, []string{"999999999", "-"}, "999999999", "1"},
	} {
		var r Removal
		for _, step := range test.steps {
			if step == "restore" {
				r.Defaults = Pin(r.Defaults, r.Values(), FromRestore)
				continue
			}
			r.Brokers = brokersWith(DefaultOf(test.setting), step)
			before := r.Values()
			r.Defaults = r.Record()
			if !maps.Equal(before, r.Values()) || !maps.Equal(r.Defaults, r.Record()) {
				t.Errorf("%s: the record %v of %q is not stable", name, r.Defaults, step)
			}
		}
		layers, from := r.Apply(BrokerLayers{}), ""
		for _, kept := range layers.Kept {
			from += kept.From
		}
		if got := topicValue(test.setting, nil, layers.Lookup); got != test.want || from != test.from {
			t.Errorf("%s: %q kept from %q, want %q from %q", name, got, from, test.want, test.from)
		}
	}
}

// A restored node publishes nothing until other voters have joined it, which may take long.
func TestARestoredNodeHasThePreviousDefaultsBeforeItPublishes(t *testing.T) {
	const undo = DefaultUndoMs + "="
	for _, from := range []string{FromRestore, FromRecovery} {
		for file, want := range map[string]string{undo + "4": "5", undo + "5": "5", undo + "6": "6"} {
			pinned := Pin(nil, map[string]string{DefaultUndoMs: "5"}, from)
			cluster := Cluster{Nodes: []Node{{ID: 1}}, Defaults: pinned}
			layers := cluster.Apply(BrokerLayers{Static: fileOf(file), Defaults: pinned}, true)
			if got := topicValue(UndoMs, nil, layers.Lookup); got != want {
				t.Errorf("%s, %s: got %s, want %s", from, file, got, want)
			}
		}
	}
}

func brokersWith(setting, files string) (brokers []RemovingBroker) {
	for i, value := range strings.Fields(files) {
		broker := RemovingBroker{ID: strconv.Itoa(i + 1)}
		switch value {
		case "x":
			continue
		case "?":
		case "-":
			broker.Settings = NoBroker
		default:
			broker.Settings = fileOf(setting + "=" + value)
		}
		brokers = append(brokers, broker)
	}
	return brokers
}

// Kafka's sample file has log.retention.hours=168, and operators add log.retention.ms to it.
func TestALineThatALostLineHasHiddenIsNoStatement(t *testing.T) {
	const both, sample, week = "ms=-1,hours=168", "hours=168", "604800000"
	for name, test := range map[string]struct {
		steps []string // the files of the brokers, separated by spaces
		want  string
	}{
		"the line disappears":             {[]string{both, sample, sample}, "-1"},
		"it disappears on every broker":   {[]string{both + " " + both, sample + " " + both, sample + " " + sample}, "-1"},
		"two lines disappear":             {[]string{both + ",minutes=5", "minutes=5," + sample, sample}, "-1"},
		"both are below the default":      {[]string{"ms=86400000,hours=1", "hours=1"}, "86400000"},
		"the hidden line changes":         {[]string{both, sample, "hours=1"}, "3600000"},
		"the line gets the hidden value":  {[]string{both, "ms=" + week + "," + sample}, week},
		"another unit replaces the line":  {[]string{"ms=-1", sample}, week},
		"the hidden line keeps even more": {[]string{"ms=9999999999,hours=-1", "hours=-1"}, "-1"},
	} {
		var r Removal
		for _, step := range test.steps {
			r.Brokers = nil
			for i, file := range strings.Fields(step) {
				lines := map[string]string{}
				for line := range strings.SplitSeq(file, ",") {
					unit, value, _ := strings.Cut(line, "=")
					lines["log.retention."+unit] = value
				}
				r.Brokers = append(r.Brokers, RemovingBroker{ID: strconv.Itoa(i + 1), Settings: BrokerLayers{Dynamic: lines}.Lookup})
			}
			r.Defaults = r.Record()
			if !maps.Equal(r.Defaults, r.Record()) {
				t.Errorf("%s: the record %v of %q is not stable", name, r.Defaults, step)
			}
		}
		if got := r.Values()["log.retention.ms"]; got != test.want {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}

func TestDefaultSettingsRecordNothing(t *testing.T) {
	if recorded := (Removal{Brokers: brokersWith("", "- - ?")}).Record(); len(recorded) > 0 {
		t.Errorf("recorded %v", recorded)
	}
}

func TestAKeptCompactionLagLeavesTopicsValid(t *testing.T) {
	r := Removal{Brokers: brokersWith("log.cleaner.min.compaction.lag.ms", "7")}
	r.Defaults, r.Brokers = r.Record(), brokersWith("log.cleaner.max.compaction.lag.ms", "5")
	if err := CheckTopicChange(nil, nil, r.Apply(BrokerLayers{Static: r.Brokers[0].Settings}).Lookup); err != nil {
		t.Error(err)
	}
}
