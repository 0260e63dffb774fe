package checkpoint

import (
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// staticConfigs returns Root.StaticConfigs for the next checkpoint. For retention it considers only brokers'
// settings, since only brokers delete records. If none are known, it returns the last checkpoint's values.
func (w *Writer) staticConfigs(img *image.Image, level int16) map[string]string {
	if level < feature.CheckpointedSettings {
		return nil
	}
	var brokers []settings.BrokerLookup
	if w.options.Static != nil { // a single node does not store its settings in the metadata
		brokers = append(brokers, w.options.Static)
	}
	for _, broker := range img.Brokers {
		if stored := img.BrokerConfig(image.StaticConfigName(broker.ID)); stored != nil &&
			broker.ID != w.options.BrokerID && img.PublishesSettings(broker.ID) {
			brokers = append(brokers, settings.BrokerLayers{Dynamic: stored}.Lookup)
		}
	}
	configs := keepingMost(brokers)
	if configs == nil {
		return w.newest().StaticConfigs
	}
	if level >= feature.BackupByDefault {
		if value, explicit := img.Settings().StaticBackupInterval(w.options.Static); explicit {
			configs[settings.BackupIntervalMs] = value
		}
	}
	return configs
}

// keepingMost returns, for each setting that deletes data, the value among the given brokers that retains the most.
// It returns nil for no brokers.
func keepingMost(brokers []settings.BrokerLookup) map[string]string {
	longer := func(a, b int64) int64 {
		if a < 0 || b < 0 {
			return -1 // no limit
		}
		return max(a, b)
	}
	var most *settings.TopicConfig
	for _, broker := range brokers {
		c, err := settings.ResolveTopic(nil, broker)
		switch {
		case err != nil: // that broker would not have started
			continue
		case most == nil:
			most = &c
		}
		most.RetentionMs = longer(most.RetentionMs, c.RetentionMs)
		most.RetentionBytes = longer(most.RetentionBytes, c.RetentionBytes)
		most.CleanupCompact = most.CleanupCompact && c.CleanupCompact
		most.CleanupDelete = most.CleanupDelete && c.CleanupDelete
		most.DeleteRetentionMs = max(most.DeleteRetentionMs, c.DeleteRetentionMs)
		most.MinCompactionLagMs = max(most.MinCompactionLagMs, c.MinCompactionLagMs)
		most.UndoMs = max(most.UndoMs, c.UndoMs)
	}
	if most == nil {
		return nil
	}
	var policy []string
	if most.CleanupCompact {
		policy = append(policy, "compact")
	}
	if most.CleanupDelete {
		policy = append(policy, "delete")
	}
	return map[string]string{
		"log.retention.ms":                  strconv.FormatInt(most.RetentionMs, 10),
		"log.retention.bytes":               strconv.FormatInt(most.RetentionBytes, 10),
		"log.cleanup.policy":                strings.Join(policy, ","),
		"log.cleaner.delete.retention.ms":   strconv.FormatInt(most.DeleteRetentionMs, 10),
		"log.cleaner.min.compaction.lag.ms": strconv.FormatInt(most.MinCompactionLagMs, 10),
		settings.DefaultUndoMs:              strconv.FormatInt(most.UndoMs, 10),
	}
}
