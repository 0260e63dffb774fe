package api

import (
	"slices"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

const remoteStorage, tieredByDefault = settings.RemoteStorageEnable, settings.TieredByDefault

// tierNewTopic enables remote storage for a new topic if that is the default, unless the topic sets it explicitly or
// cannot be tiered, as with remote.log.copy.disable=true and a local retention. A topic creation that works on Kafka
// must not fail because of the default.
func (h *Handlers) tierNewTopic(img *image.Image, configs map[string]string) {
	if value, said := configs[remoteStorage]; said {
		configs[remoteStorage] = settings.Canonical(settings.Boolean, value)
		return
	}
	if !h.remoteStorageDefault() {
		return
	}
	configs[remoteStorage] = tieredByDefault
	if h.checkTopicChange(img, nil, configs) != nil {
		delete(configs, remoteStorage)
	}
}

// checkTopicChange validates a topic's new settings, on their own and against the cluster.
func (h *Handlers) checkTopicChange(img *image.Image, before, after map[string]string) error {
	if err := settings.CheckRegistryClient(before, after); err != nil {
		return err
	}
	if err := settings.CheckLocationsClient(before, after); err != nil {
		return err
	}
	if err := img.CheckSettings(image.Registry, image.TopicInfo{Configs: before}, after); err != nil {
		return err
	}
	broker := h.options.Layers(img).Lookup
	if err := settings.CheckTopicChange(before, after, broker); err != nil {
		return err
	}
	return settings.CheckSharedStore(before, after, broker, max(len(img.Brokers), len(img.Voters)))
}

// tierAlteredTopic returns ops with any operation on remote.storage.enable adjusted. A new value is canonicalized.
// Deleting the setting restores the broker's default, so if tiering is the default, a tiered topic stays tiered. The
// exception is an explicitly tiered topic for which ops are a valid request to delete the remote data.
func (h *Handlers) tierAlteredTopic(before map[string]string, ops []command.ConfigOp, broker settings.BrokerLookup,
) []command.ConfigOp {
	i := slices.IndexFunc(ops, func(op command.ConfigOp) bool { return op.Name == remoteStorage })
	switch {
	case i < 0:
	case ops[i].Value != nil:
		value := settings.Canonical(settings.Boolean, *ops[i].Value)
		ops[i].Value = &value
	case h.isTieredByDefault(before):
		return slices.Delete(ops, i, i+1)
	case h.remoteStorageDefault() && settings.CheckTopicChange(before, withOps(before, ops), broker) != nil:
		value := tieredByDefault
		ops[i].Value = &value
	}
	return ops
}

// isTieredByDefault reports whether a topic is tiered only because of the broker's default.
func (h *Handlers) isTieredByDefault(configs map[string]string) bool {
	return h.remoteStorageDefault() && configs[remoteStorage] == tieredByDefault
}

// topicSettings lists a topic's settings. It reports tieredByDefault as a default, not an override, because
// declarative tools would otherwise keep trying to delete it.
func (h *Handlers) topicSettings(img *image.Image, topic *image.Topic) []settings.Entry {
	entries := settings.DescribeTopic(topic.Configs, topic.Inherited(h.options.Layers(img)))
	if !h.isTieredByDefault(topic.Configs) {
		return entries
	}
	for i := range entries {
		if entries[i].Name == remoteStorage {
			entries[i].Source, entries[i].Synonyms = settings.BuiltIn, nil
		}
	}
	return entries
}
