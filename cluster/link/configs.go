package link

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/settings"
)

const (
	retentionMs    = "retention.ms"
	retentionBytes = "retention.bytes"
	cleanupPolicy  = "cleanup.policy"
)

// CopiedConfigs returns the topic overrides to copy from the source. These are the source's overrides, plus those of
// its defaults that differ from ours and affect which records a topic accepts and keeps. Settings that are specific to
// the source cluster, or fixed by keep, are left out. rejected lists, as NAME=VALUE, the settings that firn does not
// accept. If the source's settings are unknown (from is nil), retention is unlimited. A copy of _schemas gets a
// compaction lag that keeps all its records.
func CopiedConfigs(topic string, from map[string]source.Config, keep bool, broker settings.BrokerLookup) (
	copied map[string]string, rejected []string,
) {
	copied = map[string]string{}
	if from == nil && !keep {
		copied[retentionMs], copied[retentionBytes] = "-1", "-1"
	}
	fixed := ownConfigs(topic, keep)
	for _, name := range slices.Sorted(maps.Keys(from)) {
		config := from[name]
		if config.Source != kmsg.ConfigSourceDynamicTopicConfig {
			if !decidesRecords(name) {
				continue
			}
			if own, known := settings.TopicDefault(name, broker); !known || own == config.Value {
				continue
			}
		}
		switch {
		case fixed[name] != "" || describesCluster(name):
		case settings.CheckTopic(map[string]string{name: config.Value}) != nil:
			rejected = append(rejected, name+"="+config.Value)
		default:
			copied[name] = config.Value
		}
	}
	if topic == settings.RegistryTopic {
		// Only the earlier record shows that the source has overwritten a version, so compaction must never remove it.
		never := strconv.FormatInt(math.MaxInt64, 10)
		copied["min.compaction.lag.ms"], copied["max.compaction.lag.ms"] = never, never
	}
	return copied, rejected
}

// ownConfigs returns the overrides that --keep gives a linked topic regardless of the source's settings, or nil if keep
// is false.
func ownConfigs(topic string, keep bool) map[string]string {
	if !keep {
		return nil
	}
	own := map[string]string{"remote.storage.enable": "true", retentionMs: "-1", retentionBytes: "-1"}
	if topic != settings.RegistryTopic { // schema registries require their topic to be compacted
		own[cleanupPolicy] = "delete"
	}
	return own
}

func decidesRecords(name string) bool {
	switch name {
	case cleanupPolicy, retentionMs, retentionBytes, "delete.retention.ms", "min.compaction.lag.ms",
		"max.compaction.lag.ms", "max.message.bytes", "compression.type":
		return true
	}
	return strings.HasPrefix(name, "message.timestamp.")
}

// describesCluster reports whether a topic setting is specific to the source cluster, and so is not copied. That covers
// firn's own settings, tiered storage, replication throttles and old message formats.
func describesCluster(name string) bool {
	return strings.HasPrefix(name, settings.Prefix) || strings.HasPrefix(name, "remote.") ||
		strings.HasPrefix(name, "local.retention.") || strings.HasSuffix(name, ".throttled.replicas") ||
		name == "message.format.version" || name == "message.downconversion.enable"
}
