package checkpoint

import (
	"slices"
	"strconv"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// staticConfigs returns Root.StaticConfigs for the next checkpoint. For retention it considers only brokers'
// settings, since only brokers delete records. If none are known, it returns the last checkpoint's values.
func (w *Writer) staticConfigs(img *image.Image) map[string]string {
	files := settings.Removal{Defaults: img.BrokerConfig(image.DefaultsName)}
	add := func(id kafka.BrokerID, file settings.BrokerLookup) {
		files.Brokers = append(files.Brokers, settings.RemovingBroker{ID: strconv.Itoa(int(id)), Settings: file})
	}
	if w.options.Static != nil { // a single node does not store its settings in the metadata
		add(w.options.BrokerID, w.options.Static)
	}
	for _, broker := range img.Brokers {
		if stored := img.BrokerConfig(image.StaticConfigName(broker.ID)); stored != nil &&
			broker.ID != w.options.BrokerID && img.PublishesSettings(broker.ID) {
			add(broker.ID, settings.BrokerLayers{Dynamic: stored}.Lookup)
		}
	}
	if len(files.Brokers) == 0 {
		return w.newest().StaticConfigs
	}
	configs := files.Values()
	if value, explicit := img.Settings().StaticBackupInterval(w.options.Static); explicit {
		configs[settings.BackupIntervalMs] = value
	}
	return configs
}

// Static looks up a setting in StaticConfigs. It is a settings.BrokerLookup.
func (r *Root) Static(name string) (value string, found bool) {
	value, found = r.StaticConfigs[name]
	return value, found
}

// RemovalDefaults returns the defaults that removed records in the checkpoint's cluster, in the form of
// settings.Removal.Values. It omits those that the checkpoint does not have.
func (r *Root) RemovalDefaults() map[string]string {
	shared := settings.BrokerLayers{DynamicDefault: r.BrokerConfigs, Static: r.Static}
	removal := settings.Removal{DynamicDefault: r.BrokerConfigs, Defaults: r.SingleBrokerConfigs[image.DefaultsName]}
	for _, id := range r.brokers() {
		layers := shared
		layers.Dynamic = r.SingleBrokerConfigs[id]
		removal.Brokers = append(removal.Brokers, settings.RemovingBroker{ID: id, Settings: layers.Lookup})
	}
	values := removal.Values()
	for _, name := range settings.Removing() {
		if _, known := settings.RemovingValue(name, nil, shared.Lookup); !known {
			delete(values, settings.DefaultOf(name))
		}
	}
	return values
}

// brokers returns the ids of the cluster's brokers. If the checkpoint does not list them, it returns those that have
// dynamic settings, and "" for the others.
func (r *Root) brokers() (ids []string) {
	for _, address := range r.Addresses {
		ids = append(ids, strconv.Itoa(int(address.Broker)))
	}
	if len(ids) > 0 {
		return slices.Compact(ids)
	}
	for name := range r.SingleBrokerConfigs {
		if _, err := strconv.ParseUint(name, 10, 32); err == nil { // the names with a sign are not brokers
			ids = append(ids, name)
		}
	}
	return append(ids, "")
}
