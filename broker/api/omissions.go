package api

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// staysIfOmitted reports whether AlterConfigs keeps the named setting if a request omits it. Otherwise a tool unaware
// of these settings would remove a legal hold, an undo period, a drill's pause or the cluster's state. A tiered topic
// keeps all of firn's own settings, which such a tool cannot find among the defaults.
func staysIfOmitted(name string, tiered bool) bool {
	return name == settings.Hold || name == settings.UndoMs || name == settings.DefaultUndoMs ||
		name == settings.ExportPaused || settings.IsClusterState(name) || tiered && strings.HasPrefix(name, settings.Prefix)
}

// omission is a setting that an AlterConfigs request leaves out, and whose reset would remove records.
type omission struct{ name, before, after string }

// checkOmissions rejects an AlterConfigs request whose omissions would remove records. They are the deletions in
// change.
func (h *Handlers) checkOmissions(ctx context.Context, change command.AlterConfigs) error {
	img := h.options.Metadata.Image()
	var omitted []omission
	switch change.Resource {
	case command.ResourceBroker:
		omitted = h.omittedDefaults(img, change)
	case command.ResourceTopic:
		if topic, found := img.Topic(change.Name); found && settings.IsTiered(topic.Configs) {
			omitted = omittedOverrides(topic.Configs, change.Ops, h.options.Layers(img).Lookup)
			if len(omitted) > 0 && h.isEmpty(ctx, topic) {
				return nil
			}
		}
	}
	if len(omitted) == 0 {
		return nil
	}
	var keeping, resetting []string
	for _, one := range omitted {
		keeping, resetting = append(keeping, one.name+"="+one.before), append(resetting, one.name+"="+one.after)
	}
	return fmt.Errorf("AlterConfigs resets the settings that it omits, which would remove records: add %s to keep them, "+
		"or %s to remove them: %w", strings.Join(keeping, " and "), strings.Join(resetting, " and "), kafka.InvalidConfig)
}

// omittedDefaults returns the omitted broker settings that a topic inherits, and without which it would lose records.
func (h *Handlers) omittedDefaults(img *image.Image, change command.AlterConfigs) (omitted []omission) {
	next := img.WithBrokerConfig(change.Name, withOps(img.BrokerConfig(change.Name), change.Ops))
	for _, name := range settings.Removing() {
		op, changed := opOn(change.Ops, settings.DefaultOf(name))
		if !changed || op.Value != nil || !isInherited(img, name) {
			continue
		}
		before, _ := settings.RemovingValue(name, nil, h.options.Layers(img).Lookup)
		after, _ := settings.RemovingValue(name, nil, h.options.Layers(next).Lookup)
		if settings.RemovesMore(name, after, before) {
			omitted = append(omitted, omission{op.Name, before, after})
		}
	}
	return omitted
}

func isInherited(img *image.Image, name string) bool {
	for topic := range img.TopicInfos() {
		if _, own := topic.Configs[name]; !own && !kafka.IsInternalTopic(topic.Name) {
			return true
		}
	}
	return false
}

// omittedOverrides returns the omitted settings of a tiered topic without which it would lose records.
func omittedOverrides(before map[string]string, ops []command.ConfigOp, broker settings.BrokerLookup) (
	omitted []omission,
) {
	after := withOps(before, ops)
	isOmitted := func(name string) bool {
		op, changed := opOn(ops, name)
		return changed && op.Value == nil
	}
	if isOmitted(remoteStorage) {
		omitted = append(omitted, omission{remoteStorage, "true", "false"})
	}
	next, _ := settings.ResolveTopic(after, broker) // the change has been validated
	for _, name := range settings.Removing() {
		was, _ := settings.RemovingValue(name, before, broker)
		will, _ := settings.RemovingValue(name, after, broker)
		if isOmitted(name) && appliesTo(&next, name) && settings.RemovesMore(name, will, was) {
			omitted = append(omitted, omission{name, was, will})
		}
	}
	if next.RemoteStorageEnable {
		return omitted
	}
	// Disabling tiered storage deletes the records beyond the local retention.
	for _, local := range []struct {
		name  string
		limit func(settings.TopicConfig) int64
	}{
		{"local.retention.ms", settings.TopicConfig.EffectiveLocalRetentionMs},
		{"local.retention.bytes", settings.TopicConfig.EffectiveLocalRetentionBytes},
	} {
		restated := slices.DeleteFunc(slices.Clone(ops), func(op command.ConfigOp) bool { return op.Name == local.name })
		kept, _ := settings.ResolveTopic(withOps(before, restated), broker)
		was, will := fmt.Sprint(local.limit(kept)), fmt.Sprint(local.limit(next))
		if isOmitted(local.name) && settings.RemovesMore(local.name, will, was) {
			omitted = append(omitted, omission{local.name, was, will})
		}
	}
	return omitted
}

// appliesTo reports whether one of settings.Removing has an effect under a topic's cleanup policy.
func appliesTo(topic *settings.TopicConfig, name string) bool {
	switch name {
	case "retention.ms", "retention.bytes":
		return topic.CleanupDelete
	case "delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms":
		return topic.CleanupCompact
	}
	return true
}

// isEmpty reports whether a topic has no remote segments, and the leaders of all its partitions confirm that they have
// no records.
func (h *Handlers) isEmpty(ctx context.Context, topic *image.Topic) bool {
	var elsewhere []kafka.TopicPartition
	for i, partition := range topic.Partitions {
		tp := kafka.TopicPartition{Topic: topic.Name, Partition: int32(i)}
		switch {
		case partition.Tier != nil && partition.Tier.Segments > 0:
			return false
		case partition.Leader != h.options.BrokerID:
			elsewhere = append(elsewhere, tp)
		default:
			if start, end, known := h.options.Replicas.Bounds(tp); !known || start < end {
				return false
			}
		}
	}
	if h.options.LeaderLogs == nil {
		return len(elsewhere) == 0
	}
	logs := h.options.LeaderLogs(ctx, elsewhere)
	return !slices.ContainsFunc(elsewhere, func(tp kafka.TopicPartition) bool {
		log, known := logs[tp]
		return !known || log.HighWatermark < 0 || log.LogStartOffset < log.LogEndOffset
	})
}
