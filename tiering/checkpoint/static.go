package checkpoint

import (
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// staticConfigs returns Root.StaticConfigs for the next checkpoint. For retention it considers only brokers'
// settings, since only brokers delete records. If none are known, it returns the last checkpoint's values.
func (w *Writer) staticConfigs(img *image.Image) map[string]string {
	var brokers []settings.BrokerLookup
	if w.options.Static != nil { // a single node does not store its settings in the metadata
		brokers = append(brokers, w.options.Static)
	}
	for _, broker := range img.Brokers {
		if stored := img.BrokerConfig(image.StaticConfigName(broker.ID)); stored != nil &&
			broker.ID != w.options.BrokerID && img.PublishesSettings(broker.ID) {
			brokers = append(brokers, settings.BrokerLayers{Dynamic: stored}.Lookup)
		}
	}
	if len(brokers) == 0 {
		return w.newest().StaticConfigs
	}
	configs := settings.KeepingMost(brokers)
	if value, explicit := img.Settings().StaticBackupInterval(w.options.Static); explicit {
		configs[settings.BackupIntervalMs] = value
	}
	return configs
}
