package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
)

// groupConfigs is a task's state for copying the settings of the source's groups. It is accessed only during a poll.
type groupConfigs struct {
	last   map[string]map[string]string // the source's overrides as last copied, by group
	nextAt time.Time
}

// copyGroupConfigs copies the settings of the link's groups if that is due, and records a status warning about any
// settings that it cannot copy.
func (p *pass) copyGroupConfigs(ctx context.Context) {
	if p.link.Active() && !p.allConfigs && time.Now().Before(p.groupConfigs.nextAt) {
		return
	}
	warning := ""
	if p.link.Active() {
		ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
		defer cancel()
		if problems := p.followGroupConfigs(ctx); len(problems) > 0 {
			warning = "some group settings are not copied: " + listed(slices.Compact(slices.Sorted(slices.Values(problems))))
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.known.groupConfigs = warning
}

// followGroupConfigs copies the settings of the selected groups from the source. The returned problems omit group ids,
// because not every reader of the link's status is allowed to see them.
func (p *pass) followGroupConfigs(ctx context.Context) (problems []string) {
	known, client := &p.groupConfigs, p.source(p.link)
	ids, err := client.ConfiguredGroups(ctx)
	if err != nil {
		problems = append(problems, "failed to list the source's groups: "+err.Error())
	}
	selection, _ := Select(p.link) // checked when the link was created
	ids = slices.DeleteFunc(slices.AppendSeq(ids, maps.Keys(known.last)), func(id string) bool {
		return id == "" || !selection.Group(id)
	})
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	known.nextAt = time.Now().Add(p.Interval * time.Duration(len(ids)/configsPerPoll))
	configs, used := client.GroupConfigs(ctx, ids), p.usedGroups(ctx)
	for _, id := range ids {
		switch read := configs[id]; {
		case errors.Is(read.Err, kafka.InvalidRequest): // the source does not support group settings
		case errors.Is(read.Err, kafka.GroupAuthorizationFailed):
			problems = append(problems, "the link's user lacks DescribeConfigs on some groups")
		case read.Err != nil:
			problems = append(problems, "failed to read them at the source: "+read.Err.Error())
		default:
			problems = append(problems, p.followGroup(ctx, id, groupOverrides(read.Value), used)...)
		}
	}
	return problems
}

// usedGroups returns a function that reports whether a group has moved from the source to this cluster. It asks the
// coordinators at most once.
func (p *pass) usedGroups(ctx context.Context) func(string) (bool, error) {
	var used map[string]bool
	var err error
	return func(id string) (bool, error) {
		if used == nil {
			var groups []Group
			groups, err = p.Groups(ctx, p.name)
			used = map[string]bool{}
			for _, group := range groups {
				used[group.Group] = group.Here || group.ActiveHere
			}
		}
		if here, found := used[id]; found {
			return here, nil
		}
		return false, err
	}
}

func (p *pass) followGroup(ctx context.Context, id string, theirs map[string]string, used func(string) (bool, error),
) (problems []string) {
	img, last := p.Metadata.Image(), p.groupConfigs.last
	own := img.GroupConfig(id)
	wanted := map[string]string{}
	maps.Copy(wanted, own)
	maps.DeleteFunc(wanted, func(name, value string) bool {
		copied, found := last[id][name]
		return found && copied == value
	})
	maps.Copy(wanted, theirs)
	var err error
	if len(own) > 0 && !maps.Equal(own, wanted) {
		var here bool
		if here, err = used(id); here || err != nil {
			maps.Copy(wanted, own)
		}
	}
	ops, problems := planGroupConfigs(own, wanted, p.Settings(img))
	if len(ops) > 0 {
		_, failed := p.Metadata.Propose(ctx, command.AlterConfigs{Resource: command.ResourceGroup, Name: id, Ops: ops})
		err = cmp.Or(failed, err)
	}
	if err != nil {
		return append(problems, fmt.Sprintf("failed to store them: %v", kafka.CodeOf(err)))
	}
	last[id] = theirs
	if len(theirs) == 0 {
		delete(last, id)
	}
	return problems
}

// RejectedGroupConfigs returns a message for each of a source group's overrides that this cluster does not accept.
func RejectedGroupConfigs(configs map[string]source.Config, broker settings.BrokerLookup) []string {
	_, rejected := planGroupConfigs(nil, groupOverrides(configs), broker)
	return rejected
}

func groupOverrides(configs map[string]source.Config) map[string]string {
	overrides := map[string]string{}
	for name, config := range configs {
		if config.Source == kmsg.ConfigSourceGroupConfig {
			overrides[name] = config.Value
		}
	}
	return overrides
}

// planGroupConfigs returns the operations that change a group's current settings, own, into wanted. It leaves out
// settings that this cluster does not accept, and returns the reasons in rejected.
func planGroupConfigs(own, wanted map[string]string, broker settings.BrokerLookup) (
	ops []command.ConfigOp, rejected []string,
) {
	for _, name := range slices.Sorted(maps.Keys(own)) {
		if _, stays := wanted[name]; !stays {
			ops = append(ops, command.ConfigOp{Name: name})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		if value, set := own[name]; set && value == wanted[name] {
			continue
		}
		// A timeout may be valid only together with its heartbeat interval.
		err := settings.CheckGroup(map[string]string{name: wanted[name]}, broker)
		if err != nil && settings.CheckGroup(wanted, broker) != nil {
			rejected = append(rejected, err.Error())
			continue
		}
		ops = append(ops, command.ConfigOp{Name: name, Value: new(wanted[name])})
	}
	return ops, rejected
}
