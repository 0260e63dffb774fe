package base

import (
	"fmt"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/metastore/command"
)

// KnownLevel returns the highest feature level that this binary supports.
func (o Options) KnownLevel() int16 {
	for _, feature := range o.Features {
		if feature.Name == command.Feature {
			return feature.Max
		}
	}
	return 0
}

func (o Options) checkInitialLevel() error {
	if level, known := o.Config.InitialLevel, o.KnownLevel(); level > known {
		return fmt.Errorf("firn.initial.version is %d, but release %s supports feature levels 0 to %d: lower or remove "+
			"the setting", level, buildinfo.Release, known)
	}
	return nil
}

// initialLevel returns the highest feature level at which a new cluster with this node may start. It returns 0 during a
// restore, which takes the level from its checkpoint.
func (o Options) initialLevel() int16 {
	switch {
	case o.Restoring:
		return 0
	case o.Config.InitialLevel < 0:
		return o.KnownLevel()
	}
	return o.Config.InitialLevel
}
