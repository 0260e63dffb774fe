package api

import (
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// checkLevels rejects new values of settings that require a higher feature level than the cluster has. The code is
// INVALID_CONFIG, because clients take UNSUPPORTED_VERSION to be about the request and hide its message.
func checkLevels(img *image.Image, before, after map[string]string) error {
	level := img.FeatureLevel(command.Feature)
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if needed := settings.LevelIn(after, name); needed > level && after[name] != before[name] {
			return fmt.Errorf("%s requires feature level %d, but the cluster is at level %d: upgrade all nodes, then run "+
				"`%s`: %w", name, needed, level, command.RaiseCommand(needed), kafka.InvalidConfig)
		}
	}
	return nil
}
