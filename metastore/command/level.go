package command

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
)

// Feature is the name of the feature whose level selects the formats that a cluster writes. At level 0 (not finalized),
// firn's first release can read all metadata except ACLs, credentials and quotas, and must reject metadata that
// contains them.
const Feature = feature.Name

// The levels of Feature by number, for tests and for code that handles a level as a whole. To check for a single
// capability, use its named constant in package feature.
const (
	Level1 = iota + 1
	Level2
	Level3
	Level4
	Level5
	Level6
	Level7
	Level8
	Level9
	Level10
	Level11
	Level12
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

// CheckLevel returns an error if cmd requires a higher feature level than level, because older nodes would stop when
// they read it. Level 1 commands are always allowed: some are written while the cluster is moving to level 1.
func CheckLevel(cmd Command, level int16) error {
	needed := int16(0)
	switch kind := cmd.Type(); {
	case kind.IsErasure():
		needed = feature.Erasure
	case kind == TypeSetSickness:
		needed = feature.BrokerStatus
	case kind >= firstTypeOfLevel3:
		needed = feature.Undo
	case carriesPacked(cmd):
		needed = feature.Packing
	}
	if c, ok := cmd.(leveled); ok {
		needed = max(needed, c.neededLevel())
	}
	if level >= needed {
		return nil
	}
	return NeedLevel("the command "+cmd.Type().String(), needed, level)
}

// firstTypeOfLevel3 is the first command type added at feature level 3. It and all higher types require at least that
// level.
const firstTypeOfLevel3 Type = 41

// leveled is implemented by commands that report the feature level they require, which may depend on their fields.
type leveled interface{ neededLevel() int16 }

// AtLevel returns cmd with the optional fields cleared that the given feature level cannot store. It does not replace
// CheckLevel.
func AtLevel(cmd Command, level int16) Command {
	if restore, ok := cmd.(RestoreTopics); ok && level < feature.HiddenForTables {
		cmd = restore.withoutTableRecords()
	}
	if restore, ok := cmd.(RestoreTopics); ok && level < feature.OffsetCeilings {
		cmd = restore.withoutCeilings(level)
	}
	if undo, ok := cmd.(UndoDeletion); ok && level < feature.OffsetCeilings {
		undo.Ceilings = nil
		cmd = undo
	}
	if level > 0 {
		return cmd
	}
	switch c := cmd.(type) {
	case CreateTopics:
		if c.bodyVersion() > version1 {
			c.Topics = slices.Clone(c.Topics)
			for i := range c.Topics {
				c.Topics[i].ReplicationFactor = 0
			}
		}
		return c
	case CommitSegment:
		c.EndEpoch, c.EndsInEpochZero = 0, false
		return c
	case RestoreTopics:
		if c.bodyVersion() > version1 {
			c.Topics = slices.Clone(c.Topics)
			for i := range c.Topics {
				c.Topics[i].ReplicationFactor = 0
			}
		}
		return c
	}
	return cmd
}
