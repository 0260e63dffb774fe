package command

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/kafka"
)

// RecordLogStart stores the log start offset of an untiered partition in image.Partition.Deleted. The leader proposes
// it after a DeleteRecords request, if a replica has not confirmed the new start offset. It has no result beyond the
// error.
type RecordLogStart struct {
	Partition   kafka.TopicIDPartition
	LeaderEpoch kafka.LeaderEpoch
	Start       int64
}

// Type is TypeRecordLogStart.
func (RecordLogStart) Type() Type { return TypeRecordLogStart }

func (c RecordLogStart) appendBody(dst []byte) []byte {
	return binary.AppendVarint(appendTierTarget(dst, c.Partition, c.LeaderEpoch), c.Start)
}
