package api

import (
	"context"
	"slices"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// statedDefaults returns the settings of settings.Removing whose default a change of broker settings states for the
// whole cluster, by setting or deleting it. One of several brokers states it only by deleting the value that the
// cluster has recorded. replaces is true for AlterConfigs, whose deletions are omissions.
func statedDefaults(img *image.Image, change command.AlterConfigs, replaces bool) []string {
	if change.Resource != command.ResourceBroker {
		return nil
	}
	return slices.DeleteFunc(settings.Removing(), func(name string) bool {
		op, changed := opOn(change.Ops, settings.DefaultOf(name))
		switch {
		case !changed || replaces && op.Value == nil:
			return true
		case change.Name == "" || len(img.Brokers) == 1:
			return false
		}
		own, set := img.BrokerConfig(change.Name)[op.Name]
		kept, recorded := settings.KeptIn(img.BrokerConfig(image.DefaultsName), name)
		deletesKept := op.Value == nil && set && recorded && !settings.RemovesMore(name, own, kept.Value)
		return !deletesKept
	})
}

func opOn(ops []command.ConfigOp, name string) (op command.ConfigOp, found bool) {
	if i := slices.IndexFunc(ops, func(op command.ConfigOp) bool { return op.Name == name }); i >= 0 {
		return ops[i], true
	}
	return op, false
}

// releaseKept deletes the recorded defaults that a committed change has stated. If that fails, they stay in effect
// until the client repeats its request.
func (h *Handlers) releaseKept(ctx context.Context, stated []string) error {
	release := command.AlterConfigs{Resource: command.ResourceBroker, Name: image.DefaultsName}
	for _, name := range stated {
		if _, recorded := settings.KeptIn(h.options.Metadata.Image().BrokerConfig(image.DefaultsName), name); recorded {
			value, from := settings.KeptKeys(name)
			release.Ops = append(release.Ops, command.ConfigOp{Name: value}, command.ConfigOp{Name: from})
		}
	}
	if len(release.Ops) == 0 {
		return nil
	}
	_, err := h.options.Metadata.Propose(ctx, release)
	return err
}
