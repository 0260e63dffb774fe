package upgrade

import (
	"strings"
	"testing"
)

func TestOnlyATopicThatRetentionNeverReachedGetsUnlimitedRetention(t *testing.T) {
	const (
		paused = "remote.storage.enable=true remote.log.copy.disable=true"
		all    = "retention.ms=-1 retention.bytes=-1 local.retention.ms=-2 local.retention.bytes=-2"
	)
	for name, test := range map[string]struct {
		level    int16
		configs  string
		untiered bool
		want     string
	}{
		"always paused":           {0, paused + " retention.ms=5 local.retention.ms=5", true, all},
		"the last level before":   {2, paused, true, all},
		"retention already runs":  {3, paused, true, ""},
		"paused after an upload":  {1, paused, false, ""},
		"not uploaded yet":        {1, "remote.storage.enable=true", true, ""},
		"not tiered":              {1, "remote.log.copy.disable=true", true, ""},
		"migrated before a crash": {1, paused + " " + all, true, ""},
		"limited only by size": {
			1, paused + " retention.ms=-1 retention.bytes=9", true, strings.TrimPrefix(all, "retention.ms=-1 "),
		},
	} {
		configs := map[string]string{}
		for setting := range strings.FieldsSeq(test.configs) {
			key, value, _ := strings.Cut(setting, "=")
			configs[key] = value
		}
		var got []string
		for _, op := range KeepPaused(test.level, configs, test.untiered) {
			got = append(got, op.Name+"="+*op.Value)
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}
