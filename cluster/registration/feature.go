package registration

import (
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/metastore/command"
)

const (
	// Feature names the feature whose level selects the cluster's storage formats.
	Feature = command.Feature
	// NewestLevel is the highest feature level that this release supports.
	NewestLevel = feature.Newest
)

// Features returns the features that this release supports, with their ranges of levels. The range starts at 0,
// although a node serves only from feature.Lowest: an older leader would otherwise reject a waiting node's reports.
func Features() []command.FeatureRange { return FeaturesUpTo(NewestLevel) }

// FeaturesUpTo is like Features, but with level as the highest supported feature level. Tests use it to simulate
// another release.
func FeaturesUpTo(level int16) []command.FeatureRange {
	return []command.FeatureRange{{Name: Feature, Min: 0, Max: level}}
}
