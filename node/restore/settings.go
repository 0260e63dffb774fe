package restore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// restoreSettings restores the metadata that belongs to no topic. If topics are added to an existing cluster, it
// restores only the producer ids and the settings of the restored share groups.
func (r *restoration) restoreSettings(ctx context.Context, b *base.Base) error {
	t := restoreTarget(ctx, b, r.plan)
	if !r.existing {
		t.level = r.level()
		return t.restore(settingsStep)
	}
	err := takeProducerIDs(t)
	if err == nil {
		err = t.apply(shareSettings(t.image(), r.plan.Groups)...)
	}
	if err != nil {
		return fmt.Errorf("restore the settings: %w", err)
	}
	return nil
}

func takeLevel(t *target) error {
	if t.level <= t.image().FeatureLevel(command.Feature) {
		return nil
	}
	return t.apply(command.SetFeatureLevel{Name: command.Feature, Level: t.level})
}

func takeProducerIDs(t *target) error {
	return t.apply(command.SetNextProducerID{AtLeast: t.from.NextProducerID})
}

func takeBrokerSettings(t *target) error {
	wanted, outdated := map[string]map[string]string{"": t.from.Checkpoint.BrokerConfigs}, t.outdated()
	for name, configs := range t.from.Checkpoint.SingleBrokerConfigs {
		if !strings.HasPrefix(name, "-") { // skip the nodes' static settings, which are published under negative ids
			wanted[name] = configs
		}
	}
	if !t.replaces {
		wanted[image.DefaultsName] = inheritedDefaults(t.from.Checkpoint)
	}
	var commands []command.Command
	for _, name := range namesOf(wanted, outdated.BrokerConfigNames()) {
		before, after := outdated.BrokerConfig(name), wanted[name]
		if t.replaces {
			after = withThrottles(after, before)
		}
		commands = append(commands, alterations(command.ResourceBroker, name, before, after)...)
	}
	return t.apply(commands...)
}

// inheritedDefaults returns the defaults of a restored cluster. The configuration files may be lost too, so their
// choices about the backup and about leaving the existing topics untiered become part of them.
func inheritedDefaults(root checkpoint.Root) map[string]string {
	defaults := map[string]string{}
	maps.Copy(defaults, root.SingleBrokerConfigs[image.DefaultsName])
	if value, set := root.StaticConfigs[settings.BackupIntervalMs]; set {
		defaults[settings.BackupIntervalMs] = value
	}
	if defaults[base.TopicsTieredKey] == "false" {
		defaults[base.TopicsTieredKey] = "true"
	}
	return defaults
}

// keepDefaults pins the defaults that remove records, because the brokers that kept most may be among the lost ones.
// The survivors keep their files.
func (c *recovery) keepDefaults() error {
	values := c.survived.Settings().Removal().Values()
	if c.found.Newer {
		maps.Copy(values, c.found.Checkpoint.RemovalDefaults())
	}
	before := c.image().BrokerConfig(image.DefaultsName)
	after := settings.Pin(before, values, settings.FromRecovery)
	return c.apply(alterations(command.ResourceBroker, image.DefaultsName, before, after)...)
}

func takeGroupSettings(t *target) error {
	wanted, outdated := map[string]map[string]string{}, t.outdated()
	for _, group := range t.from.Groups {
		wanted[group.Name] = group.Configs
	}
	var commands []command.Command
	for _, name := range namesOf(wanted, outdated.GroupConfigNames()) {
		before := outdated.GroupConfig(name)
		commands = append(commands, alterations(command.ResourceGroup, name, before, wanted[name])...)
	}
	return t.apply(commands...)
}

// namesOf returns the sorted union of the keys of values and the names in more. It may modify more.
func namesOf[V any](values map[string]V, more []string) []string {
	names := slices.AppendSeq(more, maps.Keys(values))
	slices.Sort(names)
	return slices.Compact(names)
}

// withThrottles returns configs with the replication throttles replaced by those in survived. Throttles belong to the
// replica placement and reassignments, which a recovery takes from the surviving node.
func withThrottles(configs, survived map[string]string) map[string]string {
	all := map[string]string{}
	for _, name := range namesOf(configs, slices.Collect(maps.Keys(survived))) {
		from := configs
		if strings.Contains(name, ".replication.throttled.") || name == "firn.reassign.note" {
			from = survived
		}
		if value, set := from[name]; set {
			all[name] = value
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all
}

// shareSettings returns commands that add the settings of restored share groups, unless the target cluster has set
// them. Without them, a group could read aborted records, and would have no dead-letter topic.
func shareSettings(target *image.Image, groups []checkpoint.Group) (commands []command.Command) {
	for _, group := range groups {
		if len(group.Shares) == 0 {
			continue
		}
		missing := maps.Clone(group.Configs)
		for name := range target.GroupConfig(group.Name) {
			delete(missing, name)
		}
		commands = append(commands, alterations(command.ResourceGroup, group.Name, nil, missing)...)
	}
	return commands
}

// alterations returns the AlterConfigs command that changes a resource's settings from before to after, or nil if they
// are equal.
func alterations(resource command.ResourceType, name string, before, after map[string]string) []command.Command {
	cmd := command.AlterConfigs{Resource: resource, Name: name}
	for _, key := range namesOf(after, slices.Collect(maps.Keys(before))) {
		old, was := before[key]
		if value, set := after[key]; !set {
			cmd.Ops = append(cmd.Ops, command.ConfigOp{Name: key})
		} else if !was || value != old {
			cmd.Ops = append(cmd.Ops, command.ConfigOp{Name: key, Value: &value})
		}
	}
	if len(cmd.Ops) == 0 {
		return nil
	}
	return []command.Command{cmd}
}
