package registration

import "github.com/firnlog/firn/metastore/command"

const (
	// Feature says in which versions a cluster writes what it stores.
	Feature = command.Feature
	// NewestLevel is the highest level that this program knows.
	NewestLevel = command.Level2
)

// Features are the features that this program knows.
func Features() []command.FeatureRange {
	return []command.FeatureRange{{Name: Feature, Min: 0, Max: NewestLevel}}
}
