package command

import (
	"fmt"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
)

// Feature is the name of the feature whose level selects the formats that a cluster writes.
const Feature = feature.Name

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

// CheckLevel returns an error if cmd requires a higher feature level than level, because a node of the previous release
// would stop when it reads it.
func CheckLevel(cmd Command, level int16) error {
	needed, found := newerTypes()[cmd.Type()]
	if !found {
		return nil
	}
	return NeedLevel("the command "+cmd.Type().String(), needed, level)
}

// newerTypes returns the types of commands that feature.Lowest lacks, with their feature levels.
func newerTypes() map[Type]int16 { return nil }
