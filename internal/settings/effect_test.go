package settings

import (
	"strings"
	"testing"
)

func TestEffectOfATopicSettingDependsOnOthers(t *testing.T) {
	const tiered = " remote.storage.enable=true"
	// The first setting is the one in question.
	for line, want := range map[string]string{
		"local.retention.ms=1":                  "not tiered",
		"local.retention.bytes=0":               "not tiered",
		"local.retention.ms=-2":                 "",
		"local.retention.ms=1" + tiered:         "",
		"firn.undo.ms=5":                        "not tiered",
		"firn.undo.ms=0":                        "",
		"firn.remote.roll.ms=1000":              "not tiered",
		"remote.log.copy.disable=true":          "not tiered",
		"remote.copy.lag.ms=5" + tiered:         "",
		"remote.copy.lag.bytes=5" + tiered:      "remote.copy.lag.ms=0",
		"delete.retention.ms=86400000":          "does not include compact",
		"max.compaction.lag.ms=5":               "does not include compact",
		"retention.ms=5":                        "",
		"retention.ms=5 cleanup.policy=compact": "does not include delete",
		"retention.bytes=5 firn.hold=true":      "firn.hold=true",
		"compression.zstd.level=9":              "compression.type=zstd",
		"firn.export.mode=upsert":               "without firn.export.table",
		"firn.export.table=a.b":                 "",
		"preallocate=true":                      "in firn",
		"min.insync.replicas=2":                 "",
		"min.insync.replicas=3":                 "acts as 2",

		"remote.copy.lag.ms=5 remote.copy.lag.bytes=0" + tiered:                  "remote.copy.lag.bytes=0",
		"remote.copy.lag.ms=5 remote.log.copy.disable=true" + tiered:             "remote.log.copy.disable=true",
		"retention.ms=-1 cleanup.policy=compact":                                 "",
		"min.compaction.lag.ms=5 cleanup.policy=delete,compact":                  "",
		"compression.zstd.level=9 compression.type=zstd":                         "",
		"firn.export.mode=upsert firn.export.table=a.b":                          "",
		"message.timestamp.after.max.ms=5":                                       "",
		"message.timestamp.before.max.ms=5 message.timestamp.type=LogAppendTime": "LogAppendTime",
	} {
		values := map[string]string{}
		for setting := range strings.FieldsSeq(line) {
			name, value, _ := strings.Cut(setting, "=")
			values[name] = value
		}
		name, _, _ := strings.Cut(line, "=")
		if got := WhyNoEffect(name, values, 2); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
}

func TestEffectIsReportedForEveryIgnoredTopicSetting(t *testing.T) {
	for _, setting := range Topic() {
		if setting.Effect != Acts && WhyNoEffect(setting.Name, map[string]string{setting.Name: "true"}, 1) == "" {
			t.Errorf("%s has no effect, but WhyNoEffect does not say so", setting.Name)
		}
	}
}
