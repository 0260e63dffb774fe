package command

import (
	"fmt"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
)

// Feature is the name of the feature whose level selects the formats that a cluster writes.
const Feature = feature.Name

// The levels of Feature by number, for tests and for code that handles a level as a whole. To check for a single
// capability, use its named constant in package feature.
const (
	Level11 = 11
	Level12 = 12
)

// RaiseCommand returns the command line that raises a cluster to a feature level. Errors and health findings quote it.
func RaiseCommand(level int16) string {
	return fmt.Sprintf("firn cluster feature-level -b HOST:PORT --raise %d", level)
}

// NeedLevel returns an error if the cluster's feature level, level, is below needed. what describes the operation for
// the error message, which also explains how to raise the level.
func NeedLevel(what string, needed, level int16) error {
	if level >= needed {
		return nil
	}
	return fmt.Errorf("%s requires feature level %d, but the cluster is at level %d: upgrade all nodes, then run `%s`: %w",
		what, needed, level, RaiseCommand(needed), kafka.UnsupportedVersion)
}

// CheckLevel returns an error if cmd requires a higher feature level than level, because a node of release 0.7 would
// stop when it reads it.
func CheckLevel(cmd Command, level int16) error {
	var needed int16
	switch c := cmd.(type) {
	case RaiseCeiling:
		needed = feature.ElectionCeilings
	case SaveOutcome:
		needed = feature.SavedOutcomes
	case StartErasure:
		if len(c.Erasure.Terms) > 0 {
			needed = feature.ErasureTerms
		}
	case ConfirmTable:
		if len(c.Unreached) > 0 {
			needed = feature.ErasureTerms
		}
	case HideRecords:
		if c.ForTable {
			needed = feature.HiddenForTables
		}
	}
	if level >= needed {
		return nil
	}
	return NeedLevel("the command "+cmd.Type().String(), needed, level)
}

// AtLevel returns cmd with the optional fields cleared that the given feature level cannot store. It does not replace
// CheckLevel.
func AtLevel(cmd Command, level int16) Command {
	if restore, ok := cmd.(RestoreTopics); ok && level < feature.HiddenForTables {
		return restore.withoutTableRecords()
	}
	return cmd
}
