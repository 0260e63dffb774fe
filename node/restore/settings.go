package restore

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// restoreSettings restores what belongs to no topic. Another cluster gets only producer ids, and the settings of
// share groups whose state comes back.
func (r *restoration) restoreSettings(ctx context.Context, b *base.Base) error {
	commands := []command.Command{command.SetNextProducerID{AtLeast: r.plan.NextProducerID}}
	if !r.existing {
		if level, known := r.levels(); min(level, known) > 0 { // first: it says what can be stored of all else
			commands = append(commands, command.SetFeatureLevel{Name: command.Feature, Level: min(level, known)})
		}
		commands = append(commands, alterations(command.ResourceBroker, "", r.plan.Checkpoint.BrokerConfigs)...)
		commands = append(commands, accessCommands(&r.plan.Access)...)
		singles := r.plan.Checkpoint.SingleBrokerConfigs
		for _, broker := range slices.Sorted(maps.Keys(singles)) {
			commands = append(commands, alterations(command.ResourceBroker, broker, singles[broker])...)
		}
		for _, group := range r.plan.Groups {
			commands = append(commands, alterations(command.ResourceGroup, group.Name, group.Configs)...)
		}
	} else {
		commands = append(commands, shareSettings(b.Meta.Image(), r.plan.Groups)...)
	}
	for _, cmd := range commands {
		if _, err := b.Meta.Propose(ctx, cmd); err != nil {
			return fmt.Errorf("restore the settings: %w", err)
		}
	}
	return nil
}

// shareSettings adds the settings of restored share groups that a cluster has not set itself. Without them, a group
// would continue with aborted records, and without its dead letters.
func shareSettings(target *image.Image, groups []checkpoint.Group) (commands []command.Command) {
	for _, group := range groups {
		if len(group.Shares) == 0 || target.FeatureLevel(command.Feature) < command.Level7 {
			continue
		}
		missing := maps.Clone(group.Configs)
		for name := range target.GroupConfig(group.Name) {
			delete(missing, name)
		}
		commands = append(commands, alterations(command.ResourceGroup, group.Name, missing)...)
	}
	return commands
}

func alterations(resource command.ResourceType, name string, configs map[string]string) []command.Command {
	if len(configs) == 0 {
		return nil
	}
	cmd := command.AlterConfigs{Resource: resource, Name: name}
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		value := configs[key]
		cmd.Ops = append(cmd.Ops, command.ConfigOp{Name: key, Value: &value})
	}
	return []command.Command{cmd}
}
