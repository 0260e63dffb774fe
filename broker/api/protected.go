package api

import (
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// checkProtection validates a change of the settings that protect records, such as legal holds and undo periods.
// Weakening them requires Alter permission on the cluster. stated is the result of statedDefaults.
func (h *Handlers) checkProtection(ctx context.Context, c caller, change command.AlterConfigs, stated []string) error {
	img := h.options.Metadata.Image()
	var weakens string
	switch change.Resource {
	case command.ResourceTopic:
		topic, found := img.Topic(change.Name)
		if !found {
			return unknownTopicError(change.Name)
		}
		after := withOps(topic.Configs, change.Ops)
		if err := img.CheckSettings(image.Attached|image.Held, topic.TopicInfo(), after); err != nil {
			return err
		}
		if settings.IsHeld(after) && kafka.IsInternalTopic(topic.Name) {
			return fmt.Errorf("%s is an internal topic, which has to be compacted and cannot be put under a legal hold: %w",
				topic.Name, kafka.InvalidConfig)
		}
		if err := h.checkTableChange(ctx, c, img, topic, after); err != nil {
			return err
		}
		weakens = h.weakensTopic(img, topic, after)
	case command.ResourceBroker:
		weakens = h.weakensBroker(img, change, stated)
	}
	if weakens == "" {
		return nil
	}
	if err := c.need(access.Alter, acl.Cluster()); err != nil {
		return fmt.Errorf("%s requires the permission Alter on the cluster: %w", weakens, err)
	}
	return nil
}

func (h *Handlers) weakensTopic(img *image.Image, topic *image.Topic, after map[string]string) string {
	limit := func(overrides map[string]string) int64 {
		return settings.UndoOfRemote(topic.Name, overrides, h.options.Layers(img).Lookup).MaxMs
	}
	switch {
	case settings.IsHeld(topic.Configs) && !settings.IsHeld(after):
		return "ending a legal hold"
	case settings.IsRegistryManaged(topic.Configs) && !settings.IsRegistryManaged(after):
		return "releasing the topic of the schema registry"
	case limit(after) < limit(topic.Configs):
		return "lowering " + settings.UndoMs
	}
	return ""
}

func (h *Handlers) weakensBroker(img *image.Image, change command.AlterConfigs, stated []string) string {
	before := h.options.Layers(img)
	before.Agreed = nil // it would hide the change
	after := before
	kept, recorded := settings.KeptIn(before.Defaults, settings.UndoMs)
	if recorded && slices.Contains(stated, settings.UndoMs) { // the change ends it
		before.Agreed = map[string]string{kept.Name: kept.Value}
	}
	if change.Name == "" {
		before.Dynamic = nil // ignore this broker's override: the default also affects other brokers
		after.Dynamic, after.DynamicDefault = nil, withOps(before.DynamicDefault, change.Ops)
	} else {
		after.Dynamic = withOps(before.Dynamic, change.Ops)
	}
	limit := func(layers settings.BrokerLayers) int64 {
		return settings.UndoOfRemote("", nil, layers.Lookup).MaxMs
	}
	if limit(after) < limit(before) {
		return "lowering " + settings.DefaultUndoMs
	}
	return ""
}
