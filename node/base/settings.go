package base

import (
	"strconv"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/config"
)

// imageLayers are the layers for one image.
type imageLayers struct {
	image  *image.Image
	layers settings.BrokerLayers
}

// Layers are the broker's settings by an image: those it was started with, below those altered at run time, below the
// values that the nodes of a cluster agree on.
func (m *Metadata) Layers(img *image.Image) settings.BrokerLayers {
	if len(img.Voters) == 0 {
		return m.ownLayers(img)
	}
	last := m.layers.Load()
	if last != nil && last.image == img {
		return last.layers
	}
	next := &imageLayers{image: img}
	if last != nil && last.image.SameSettings(img) {
		next.layers = last.layers
	} else {
		next.layers = img.Settings().Apply(m.ownLayers(img), m.isBroker())
	}
	m.layers.Store(next)
	return next.layers
}

func (m *Metadata) ownLayers(img *image.Image) settings.BrokerLayers {
	own := strconv.Itoa(int(m.Config.NodeID))
	return settings.BrokerLayers{
		Dynamic: img.BrokerConfig(own), DynamicDefault: img.BrokerConfig(""), Static: m.Config.Settings.Lookup,
		Hidden: m.Config.Settings.Hides,
	}
}

// Live is the configuration with what was altered at run time.
func (m *Metadata) Live() *config.Config { return m.live.Load() }

// At is the configuration by an image: this broker's own word goes before that for all. The notes say which settings
// cannot hold.
func (m *Metadata) At(img *image.Image) (live config.Config, notes []string) {
	layers := m.Layers(img)
	return config.Altered(m.Config, layers.DynamicDefault, layers.Dynamic)
}

// Follow makes the configuration by an image the live one, and returns the notes of At.
func (m *Metadata) Follow(img *image.Image) (notes []string) {
	live, notes := m.At(img)
	m.live.Store(&live)
	return notes
}

// LogConfig gives the settings of the logs of a topic.
func (m *Metadata) LogConfig(img *image.Image, topic *image.Topic) storage.Config {
	cfg, _ := settings.ResolveReadable(topic.Configs, m.Layers(img).Lookup) // the replica manager logs the error
	return replica.LogConfig(&cfg)
}

// FlushPolicy resolves auto: with an ISR of one the disk is the only copy, so acknowledgements wait for it.
func (m *Metadata) FlushPolicy() storage.FlushPolicy {
	if m.Config.Log.FlushPolicy == config.FlushOS {
		return storage.FlushOS
	}
	return storage.FlushGroup
}
