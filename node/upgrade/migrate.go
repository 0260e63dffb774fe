package upgrade

import (
	"log/slog"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// KeepPaused returns the changes to a topic's settings that keep its records when it is taken from the given feature
// level to feature.Lowest. untiered is true if any of its partitions has no tier state. The result is empty if the
// topic needs no change, or already has it.
//
// Retention of a tiered partition needs its tier state. Below feature.Undo, only the first upload created that, so a
// partition whose uploads were always paused has kept every record, whatever its retention.
func KeepPaused(level int16, configs map[string]string, untiered bool) (ops []command.ConfigOp) {
	if level >= feature.Undo || !untiered || !settings.IsTiered(configs) {
		return nil
	}
	if paused, _ := settings.ParseBool(configs["remote.log.copy.disable"]); !paused {
		return nil
	}
	// While uploads are paused, the local retention must equal the total one, which -2 stands for.
	for _, op := range []command.ConfigOp{
		{Name: "retention.ms", Value: new("-1")}, {Name: "retention.bytes", Value: new("-1")},
		{Name: "local.retention.ms", Value: new("-2")}, {Name: "local.retention.bytes", Value: new("-2")},
	} {
		if configs[op.Name] != *op.Value {
			ops = append(ops, op)
		}
	}
	return ops
}

// migrations returns the commands that must be committed before the level is raised, sorted by topic.
func migrations(img *image.Image) (all []command.AlterConfigs) {
	for topic := range img.Topics() {
		untiered := slices.ContainsFunc(topic.Partitions, func(p *image.Partition) bool {
			return p.Tier == nil || p.Tier.Version == 0
		})
		if ops := KeepPaused(img.FeatureLevel(feature.Name), topic.Configs, untiered); len(ops) > 0 {
			all = append(all, command.AlterConfigs{Resource: command.ResourceTopic, Name: topic.Name, Ops: ops})
		}
	}
	slices.SortFunc(all, func(a, b command.AlterConfigs) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// Apply passes the commands that raise img to feature.Lowest to commit, one at a time. It does nothing if img has
// that level. The level comes last, so after a failure or a crash, the next call completes the migrations.
func Apply(img *image.Image, logger *slog.Logger, commit func(command.Command) error) error {
	if img.Supports(feature.Lowest) {
		return nil
	}
	for _, cmd := range migrations(img) {
		topic, _ := img.TopicInfo(cmd.Name)
		var replaced []string
		for _, op := range cmd.Ops {
			if value, set := topic.Configs[op.Name]; set {
				replaced = append(replaced, op.Name+"="+value)
			}
		}
		// Log first: after a crash that follows the commit, the replaced values would be unknown.
		logger.Warn("the upgrade sets unlimited retention for a topic with paused uploads, because retention has skipped "+
			"its partitions that never uploaded, and would now delete their records; set retention.ms if you want that",
			"topic", cmd.Name, "replaced", strings.Join(replaced, " "))
		if err := commit(cmd); err != nil {
			return err
		}
	}
	// An older node that returns must stop before the raise, which it would apply differently.
	if err := commit(metastore.StopOlder()); err != nil {
		return err
	}
	return commit(command.SetFeatureLevel{Name: feature.Name, Level: feature.Lowest})
}
