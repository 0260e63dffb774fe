package base

import (
	"context"
	"strconv"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Standalone reports whether this node is a cluster of its own, which does not publish its settings.
func (m *Metadata) Standalone(img *image.Image) bool {
	return len(img.Voters) == 0 && (img.Alone() || m.Config.Alone())
}

// removal returns what decides the defaults that remove records. file stands for a standalone node's static settings.
func (m *Metadata) removal(img *image.Image, file settings.BrokerLookup) settings.Removal {
	if !m.Standalone(img) {
		return img.Settings().Removal()
	}
	own := m.ownLayers(img)
	own.Static = file
	return settings.Removal{
		Brokers:        []settings.RemovingBroker{{ID: strconv.Itoa(int(m.Config.NodeID)), Settings: own.Lookup}},
		DynamicDefault: own.DynamicDefault, Defaults: own.Defaults,
	}
}

// RecordDefaults records the defaults that remove records in the metadata, so that they outlast the settings that they
// come from. file stands for a standalone node's static settings.
func (m *Metadata) RecordDefaults(ctx context.Context, img *image.Image, file settings.BrokerLookup) error {
	removal := m.removal(img, file)
	ops := replacing(removal.Defaults, removal.Record())
	if len(ops) == 0 || m.Restoring { // the settings of a restore need not be those of the first start
		return nil
	}
	if img.Controller == m.Config.NodeID && !m.Standalone(img) {
		ctx = command.InTerm(ctx, img.ControllerTerm)
	}
	_, err := m.Meta.Propose(ctx, command.AlterConfigs{
		Resource: command.ResourceBroker, Name: image.DefaultsName, Ops: ops,
	})
	return err
}
