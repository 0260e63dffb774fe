package base

import (
	"strconv"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/config"
)

// imageLayers caches the result of Layers for one metadata image.
type imageLayers struct {
	image  *image.Image
	layers settings.BrokerLayers
}

// Layers returns the sources of the broker's settings as of img. For cluster-wide settings, the values agreed among the
// nodes take precedence. Otherwise, dynamic settings override static ones.
func (m *Metadata) Layers(img *image.Image) settings.BrokerLayers {
	standalone := m.Standalone(img)
	if standalone && !settings.KeepsAny(img.BrokerConfig(image.DefaultsName)) {
		return m.ownLayers(img)
	}
	last := m.layers.Load()
	if last != nil && last.image == img {
		return last.layers
	}
	next := &imageLayers{image: img}
	switch {
	case last != nil && last.image.SameSettings(img) && m.Standalone(last.image) == standalone:
		next.layers = last.layers
	case standalone:
		next.layers = m.removal(img, m.Config.Settings.Lookup).Apply(m.ownLayers(img))
	default:
		cluster := img.Settings()
		next.layers = cluster.Apply(m.ownLayers(img), m.isBroker())
		if len(cluster.Nodes) > 1 || !m.Config.Alone() {
			next.layers = cluster.Replicated(next.layers)
		}
	}
	m.layers.Store(next)
	return next.layers
}

func (m *Metadata) ownLayers(img *image.Image) settings.BrokerLayers {
	own := strconv.Itoa(int(m.Config.NodeID))
	return settings.BrokerLayers{
		Dynamic: img.BrokerConfig(own), DynamicDefault: img.BrokerConfig(""), Static: m.Config.Settings.Lookup,
		Defaults: img.BrokerConfig(image.DefaultsName), Hidden: m.Config.Settings.Hides,
	}
}

// Live returns the current configuration, including dynamic settings.
func (m *Metadata) Live() *config.Config { return m.live.Load() }

// At returns the configuration as of an image. Per-broker settings override cluster-wide defaults. The notes describe
// settings that could not be applied.
func (m *Metadata) At(img *image.Image) (live config.Config, notes []string) {
	layers := m.Layers(img)
	return config.Altered(m.Config, layers.DynamicDefault, layers.Dynamic)
}

// Follow updates the configuration that Live returns with the dynamic settings in img. The notes describe settings that
// could not be applied.
func (m *Metadata) Follow(img *image.Image) (notes []string) {
	live, notes := m.At(img)
	m.live.Store(&live)
	return notes
}

// LogConfig returns the storage configuration for the logs of a topic.
func (m *Metadata) LogConfig(img *image.Image, topic *image.Topic) storage.Config {
	cfg, _ := settings.ResolveReadable(topic.Configs, m.Layers(img).Lookup) // the replica manager logs the error
	return replica.LogConfig(&cfg)
}

// FlushPolicy returns the flush policy for the log manager. The auto policy maps to storage.FlushGroup: with an ISR of
// one, the local disk holds the only copy, so acknowledgements must wait for a flush.
func (m *Metadata) FlushPolicy() storage.FlushPolicy {
	if m.Config.Log.FlushPolicy == config.FlushOS {
		return storage.FlushOS
	}
	return storage.FlushGroup
}

// TopicsTieredKey is set under image.DefaultsName. It is "true" once the topics that preceded the object store need no
// change, and "false" while a node's settings keep them untiered.
const TopicsTieredKey = "topics.tiered"
