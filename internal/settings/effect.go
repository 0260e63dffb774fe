package settings

import (
	"fmt"
	"slices"
	"strings"
)

// WhyNoEffect returns a sentence that says why a topic's setting has no effect, or "" if it has one. values holds the
// effective values of the topic's settings, as DescribeConfigs lists them. replicas is 0 if it is unknown.
func WhyNoEffect(name string, values map[string]string, replicas int) string {
	topic, err := ResolveTopic(values, NoBroker)
	if err != nil || asksForNothing(name, values[name]) {
		return ""
	}
	switch {
	case name == "min.insync.replicas" && replicas > 0 && int(topic.MinInsyncReplicas) > replicas:
		return fmt.Sprintf("%s=%s acts as %d, because it is capped at the replication factor", name, values[name], replicas)
	// These two can still limit the local copies of a tiered topic, so the sentence is only about records.
	case strings.HasPrefix(name, "retention.") && !topic.CleanupDelete:
		return name + " deletes no records, because cleanup.policy does not include delete"
	case strings.HasPrefix(name, "retention.") && topic.Hold:
		return name + " deletes no records while " + Hold + "=true"
	}
	for _, need := range needsOf(&topic, values) {
		if !need.met && slices.ContainsFunc(need.prefixes, func(p string) bool { return strings.HasPrefix(name, p) }) {
			return name + " has no effect" + need.reason
		}
	}
	return ""
}

// asksForNothing reports whether a value turns a feature or a limit off, which is also what happens if it is ignored.
func asksForNothing(name, value string) bool {
	if value == "0" {
		return !strings.Contains(name, "retention.")
	}
	return slices.Contains([]string{"", "-1", "-2", "false"}, strings.ToLower(value))
}

// need is a condition without which the topic settings with certain prefixes have no effect.
type need struct {
	prefixes []string
	met      bool
	reason   string
}

func needsOf(t *TopicConfig, values map[string]string) []need {
	const lag = "remote.copy.lag."
	compaction := []string{"delete.retention.ms", "min.cleanable.dirty.ratio", "min.compaction.", "max.compaction."}
	needs := []need{
		{[]string{"local.retention.", "remote.log.copy.disable", lag, Prefix + "remote.", UndoMs, Index},
			t.RemoteStorageEnable, ", because the topic is not tiered; remote.storage.enable=true tiers it"},
		{[]string{lag, RemotePack}, !t.RemoteCopyDisable, " while remote.log.copy.disable=true"},
		{[]string{lag}, t.RemoteCopyLagMs != 0, " while remote.copy.lag.ms=0, because either limit starts the upload"},
		{[]string{lag}, t.RemoteCopyLagBytes != 0, " while remote.copy.lag.bytes=0, because either limit starts the upload"},
		{compaction, t.CleanupCompact, ", because cleanup.policy does not include compact"},
		{[]string{"message.timestamp.before.", "message.timestamp.after."}, !t.TimestampTypeLogAppend,
			" with message.timestamp.type=LogAppendTime"},
		{[]string{Prefix + "export."}, values[ExportTable] != "", " without " + ExportTable},
		{[]string{"preallocate"}, false, " in firn"},
	}
	for _, codec := range []string{"gzip", "lz4", "zstd"} {
		needs = append(needs, need{[]string{"compression." + codec + "."}, t.CompressionType == codec,
			" without compression.type=" + codec})
	}
	return needs
}
