package api

import (
	"slices"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

const (
	remoteStorage = "remote.storage.enable"
	// tieredByDefault is the value that a topic keeps when it has remote storage from firn.remote.storage.default. The
	// value must be kept, so that no other default of a later start begins or ends the tiering of a topic. Whoever reads
	// it finds true. What clients set is kept in small letters, which tells the two apart.
	tieredByDefault = "TRUE"
)

// tierNewTopic gives a new topic remote storage where the broker does so, unless the topic has said what it wants or
// its other settings do not allow it: a program that creates a topic as it does elsewhere must not fail here.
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

// checkTopicChange checks the settings that a topic is to have, by themselves and in this cluster.
func (h *Handlers) checkTopicChange(img *image.Image, before, after map[string]string) error {
	if err := checkLevels(img, before, after); err != nil {
		return err
	}
	if err := settings.CheckRegistryClient(before, after); err != nil {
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

// tierAlteredTopic returns the operations on a topic as they are to be carried out where they are about remote storage.
// To take the setting back is to have the broker's default again. So where that is remote storage, the topic keeps it:
// always if it has nothing else, and otherwise unless the request is one to remove what is remote.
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

// isTieredByDefault reports whether a topic has remote storage for no other reason than that the broker gives it.
func (h *Handlers) isTieredByDefault(configs map[string]string) bool {
	return h.remoteStorageDefault() && configs[remoteStorage] == tieredByDefault
}

// topicSettings lists the settings of a topic. What the broker has given it is no setting of its own: a tool that
// compares a topic with what it should be would take it back again and again.
func (h *Handlers) topicSettings(img *image.Image, configs map[string]string) []settings.Entry {
	entries := settings.DescribeTopic(configs, h.options.Layers(img))
	if !h.isTieredByDefault(configs) {
		return entries
	}
	for i := range entries {
		if entries[i].Name == remoteStorage {
			entries[i].Source, entries[i].Synonyms = settings.BuiltIn, nil
		}
	}
	return entries
}
