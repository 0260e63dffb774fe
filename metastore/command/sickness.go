package command

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/kafka"
)

// SetSickness records that a registered broker is unhealthy, or healthy again. Changes holds the resulting partition
// changes. It has no result beyond the error.
type SetSickness struct {
	ID       kafka.BrokerID
	Epoch    int64 // broker epoch; a later registration is not affected
	Sickness uint8 // an image.Sickness
	Changes  []PartitionChange
}

// Type is TypeSetSickness.
func (SetSickness) Type() Type { return TypeSetSickness }

func (c SetSickness) appendBody(dst []byte) []byte {
	dst = binary.AppendVarint(dst, int64(c.ID))
	dst = binary.AppendVarint(dst, c.Epoch)
	dst = appendPartitionChanges(append(dst, c.Sickness), c.Changes)
	return appendChangeDetails(dst, c.Changes, version3)
}

func readSetSickness(c *Cursor) Command {
	cmd := SetSickness{ID: c.Broker(), Epoch: c.Int64(), Sickness: c.Uint8(), Changes: readPartitionChanges(c)}
	readChangeDetails(c, cmd.Changes, version3)
	return cmd
}
