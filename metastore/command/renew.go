package command

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/kafka"
)

// RenewUpload extends the reservation of an upload that is still in progress. It is accepted only if the id is still
// reserved and LeaderEpoch would still be accepted by ReserveUploads. The result is the image.TierState.
type RenewUpload struct {
	Partition   kafka.TopicIDPartition
	LeaderEpoch kafka.LeaderEpoch
	UploadID    kafka.UUID
	ElapsedMs   int64
	DeadlineMs  int64 // the new deadline, in the cluster's elapsed time; never shortens the reservation
}

// Type is TypeRenewUpload.
func (RenewUpload) Type() Type { return TypeRenewUpload }

func (c RenewUpload) appendBody(dst []byte) []byte {
	dst = appendTierTarget(dst, c.Partition, c.LeaderEpoch)
	dst = append(dst, c.UploadID[:]...)
	dst = binary.AppendVarint(dst, c.ElapsedMs)
	return binary.AppendVarint(dst, c.DeadlineMs)
}

func readRenewUpload(c *Cursor) Command {
	return RenewUpload{
		Partition: c.Partition(), LeaderEpoch: c.LeaderEpoch(), UploadID: c.UUID(), ElapsedMs: c.Int64(),
		DeadlineMs: c.Int64(),
	}
}
