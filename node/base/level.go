package base

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/feature"
)

// KnownLevel returns the highest feature level that this binary supports.
func (o Options) KnownLevel() int16 {
	for _, supported := range o.Features {
		if supported.Name == feature.Name {
			return supported.Max
		}
	}
	return feature.Lowest
}

// checkLevel rejects metadata that a newer release has raised to a feature level that this one does not support.
func (m *Metadata) checkLevel() error {
	if level := m.Meta.Image().FeatureLevel(feature.Name); level > m.KnownLevel() {
		return fmt.Errorf("the metadata is at level %d of %s, but release %s supports only up to %d: run a newer release",
			level, feature.Name, buildinfo.Release, m.KnownLevel())
	}
	return nil
}

// checkRestorable keeps a restore from upgrading an existing node. The restore may still be refused, and must then
// leave the node as it was.
func (m *Metadata) checkRestorable() error {
	if level := m.Meta.Image().FeatureLevel(feature.Name); m.Restoring && level < feature.Lowest {
		return fmt.Errorf("this node is at feature level %d, and release %s adds topics only from level %d: first "+
			"upgrade the node by starting it once with `firn serve`, which cannot be undone, or restore with its own release",
			level, buildinfo.Release, feature.Lowest)
	}
	return nil
}

// checkInitialLevel rejects a firn.initial.version at which no cluster can start. The setting has no effect on a node
// that has metadata, or in a restore, so a value that is left from an older release causes only a warning there.
func (o Options) checkInitialLevel() error {
	level, known := o.Config.InitialLevel, o.KnownLevel()
	if level < 0 || level >= feature.Lowest && level <= known {
		return nil
	}
	_, err := storage.ReadMetaProperties(o.FS, o.Config.MetadataDir)
	if level < feature.Lowest && (o.Restoring || !errors.Is(err, fs.ErrNotExist)) {
		o.Logger.Warn("ignoring firn.initial.version, at which no cluster can start any more; remove it", "level", level)
		return nil
	}
	return fmt.Errorf("firn.initial.version is %d, but release %s creates clusters at feature levels %d to %d: change or "+
		"remove the setting", level, buildinfo.Release, feature.Lowest, known)
}

// initialLevel returns the highest feature level at which a new cluster with this node may start. A restore starts at
// the lowest, and then takes the level from its checkpoint.
func (o Options) initialLevel() int16 {
	switch {
	case o.Restoring:
		return feature.Lowest
	case o.Config.InitialLevel < feature.Lowest:
		return o.KnownLevel()
	}
	return o.Config.InitialLevel
}
