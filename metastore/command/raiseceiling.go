package command

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/kafka"
)

// RaiseCeiling raises image.TierState.Ceiling, the lowest offset for a new record, before the election of a leader that
// may lack records. It starts tiering if necessary, and has no result beyond the error.
type RaiseCeiling struct {
	Partition   kafka.TopicIDPartition
	LeaderEpoch kafka.LeaderEpoch
	Ceiling     int64
}

// Type is TypeRaiseCeiling.
func (RaiseCeiling) Type() Type { return TypeRaiseCeiling }

func (c RaiseCeiling) appendBody(dst []byte) []byte {
	return binary.AppendVarint(appendTierTarget(dst, c.Partition, c.LeaderEpoch), c.Ceiling)
}
