package command

import (
	"encoding/binary"
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
)

// Errors with which the state machine rejects a tiered storage command, in addition to Kafka's own codes, such as
// FencedLeaderEpoch. A rejected command changes nothing. If its result is an image.TierState, these errors come with
// the current state.
var (
	// ErrTierMoved means that the state has changed since the proposer read it. The proposer should read it again. If an
	// earlier attempt had an unknown outcome, it should look for its upload id in the manifest, since that attempt may
	// have succeeded.
	ErrTierMoved = fmt.Errorf("the partition's tiered storage state has changed: %w", kafka.OperationNotAttempted)
	// ErrUploadNotReserved: the upload id was never reserved for this partition, is committed already, or has lapsed.
	ErrUploadNotReserved = fmt.Errorf("the upload id is not reserved: %w", kafka.OperationNotAttempted)
	// ErrTierNotOpen: tiering has not begun for this partition.
	ErrTierNotOpen = fmt.Errorf("the partition is not tiered: %w", kafka.OperationNotAttempted)
	// ErrNoPin: the pin has expired, was removed, or never existed.
	ErrNoPin = fmt.Errorf("the pin does not exist: %w", kafka.OperationNotAttempted)
)

// OpenTier starts tiering for a partition, with an empty remote range at Start, the log start offset. It does nothing
// if tiering has already started. The result is the image.TierState.
type OpenTier struct {
	Partition   kafka.TopicIDPartition
	LeaderEpoch kafka.LeaderEpoch
	Start       int64
}

// Type is TypeOpenTier.
func (OpenTier) Type() Type { return TypeOpenTier }

func (c OpenTier) appendBody(dst []byte) []byte {
	dst = appendTierTarget(dst, c.Partition, c.LeaderEpoch)
	return binary.AppendVarint(dst, c.Start)
}

// MaxReservedUploads is the maximum number of upload ids in one ReserveUploads. A leader normally reserves only a few
// at a time.
const MaxReservedUploads = 1024

// ReserveUploads records upload ids before their objects are written, so that each object is either committed or
// garbage collected. The result is the image.TierState.
type ReserveUploads struct {
	Partition   kafka.TopicIDPartition
	LeaderEpoch kafka.LeaderEpoch
	UploadIDs   []kafka.UUID
	ElapsedMs   int64
	DeadlineMs  int64 // when the reservations expire unless renewed, in the cluster's elapsed time
	// Rewrite is set for the ids of sealed manifest objects and rewritten segments, which start at From or later. Other
	// uploads start at or after the current remote end.
	Rewrite bool
	From    int64
}

// Type is TypeReserveUploads.
func (ReserveUploads) Type() Type { return TypeReserveUploads }

func (c ReserveUploads) appendBody(dst []byte) []byte {
	dst = appendTierTarget(dst, c.Partition, c.LeaderEpoch)
	dst = AppendUUIDs(dst, c.UploadIDs)
	dst = binary.AppendVarint(dst, c.ElapsedMs)
	dst = binary.AppendVarint(dst, c.DeadlineMs)
	dst = AppendBool(dst, c.Rewrite)
	return binary.AppendVarint(dst, c.From)
}

func readReserveUploads(c *Cursor, version uint8) Command {
	cmd := ReserveUploads{
		Partition:   c.Partition(),
		LeaderEpoch: c.LeaderEpoch(),
		UploadIDs:   c.UUIDs(),
		ElapsedMs:   c.Int64(),
		DeadlineMs:  c.Int64(),
	}
	if version > version1 {
		cmd.Rewrite, cmd.From = c.Bool(), c.Int64()
	}
	return cmd
}

// CommitSegment makes an uploaded segment part of the log. It is accepted only if:
//   - LeaderEpoch and Version are current;
//   - Entry.BaseOffset is the remote end;
//   - the entry's origin is this cluster;
//   - Entry.UploadID is still reserved for this partition. The command consumes the reservation.
//
// The result is the image.TierState, even with an error.
type CommitSegment struct {
	Partition   kafka.TopicIDPartition
	LeaderEpoch kafka.LeaderEpoch
	Version     int64
	Entry       SegmentEntry
	// EndEpoch is the leader epoch of the segment's last record. A later leader uses it to check that its local log has
	// not diverged from the remote segments. 0 means unknown, unless EndsInEpochZero is set.
	EndEpoch        kafka.LeaderEpoch
	EndsInEpochZero bool
}

// Type is TypeCommitSegment.
func (CommitSegment) Type() Type { return TypeCommitSegment }

func (c CommitSegment) bodyVersion() uint8 {
	if c.EndEpoch > 0 || c.EndsInEpochZero {
		return version2
	}
	return version1
}

func (c CommitSegment) appendBody(dst []byte) []byte {
	dst = appendTierTarget(dst, c.Partition, c.LeaderEpoch)
	dst = binary.AppendVarint(dst, c.Version)
	dst = c.Entry.AppendTo(dst)
	if c.bodyVersion() > version1 {
		dst = binary.AppendVarint(dst, int64(c.EndEpoch))
	}
	return dst
}

func readCommitSegment(c *Cursor, version uint8) Command {
	cmd := CommitSegment{
		Partition:   c.Partition(),
		LeaderEpoch: c.LeaderEpoch(),
		Version:     c.Int64(),
		Entry:       c.segmentEntry(),
	}
	if version > version1 {
		if cmd.EndEpoch = c.LeaderEpoch(); cmd.EndEpoch < 0 {
			c.Fail("the epoch of the last record is negative") // an unknown epoch is encoded as version 1
		}
		cmd.EndsInEpochZero = cmd.EndEpoch == 0
	}
	return cmd
}

// AdvanceStart raises a tiered partition's log start offset to Start, for retention or DeleteRecords. Segments entirely
// below Start become garbage. If Start is past the remote end, the remote end moves up to it. If Start is not above the
// current start offset, nothing changes.
//
// The command is rejected with ErrTierMoved if Start is inside a reference that Below does not describe. It is also
// rejected while the partition has hidden records (see ExpireHidden), unless a link is skipping a gap in its source.
// The result is the image.TierState.
type AdvanceStart struct {
	Partition   kafka.TopicIDPartition
	LeaderEpoch kafka.LeaderEpoch
	Start       int64
	ElapsedMs   int64
	Below       Below
}

// Type is TypeAdvanceStart.
func (AdvanceStart) Type() Type { return TypeAdvanceStart }

func (c AdvanceStart) appendBody(dst []byte) []byte {
	dst = appendTierTarget(dst, c.Partition, c.LeaderEpoch)
	dst = binary.AppendVarint(dst, c.Start)
	dst = binary.AppendVarint(dst, c.ElapsedMs)
	return appendBelow(dst, c.Below)
}

func readAdvanceStart(c *Cursor, version uint8) Command {
	cmd := AdvanceStart{
		Partition: c.Partition(), LeaderEpoch: c.LeaderEpoch(), Start: c.Int64(), ElapsedMs: c.Int64(),
	}
	if version > version1 {
		cmd.Below = readBelow(c)
	}
	return cmd
}

// EmptyTier removes all remote segments of a partition whose remote storage was disabled (KIP-950). The log and its now
// empty remote range start at Start, the local log start, or at the current log start offset if that is higher. If the
// range is already empty at that offset, nothing changes. Otherwise all items become garbage, and all reservations
// expire. The command may be repeated if the local log start advances. The result is the image.TierState.
type EmptyTier struct {
	Partition   kafka.TopicIDPartition
	LeaderEpoch kafka.LeaderEpoch
	Start       int64
	ElapsedMs   int64
}

// Type is TypeEmptyTier.
func (EmptyTier) Type() Type { return TypeEmptyTier }

func (c EmptyTier) appendBody(dst []byte) []byte {
	dst = appendTierTarget(dst, c.Partition, c.LeaderEpoch)
	dst = binary.AppendVarint(dst, c.Start)
	return binary.AppendVarint(dst, c.ElapsedMs)
}

// LapseReservations expires the upload reservations and pins whose deadline is at or before ElapsedMs. An expired
// reservation becomes garbage, and can no longer be committed. The result is a ReservationsLapsed.
type LapseReservations struct {
	ElapsedMs int64
}

// ReservationsLapsed is the result of LapseReservations.
type ReservationsLapsed struct {
	Uploads int
}

// Type is TypeLapseReservations.
func (LapseReservations) Type() Type { return TypeLapseReservations }

func (c LapseReservations) appendBody(dst []byte) []byte {
	return binary.AppendVarint(dst, c.ElapsedMs)
}

// CollectedObject identifies a garbage entry, as in a Collected command. See Garbage.Object.
type CollectedObject struct {
	Partition kafka.TopicIDPartition
	UploadID  kafka.UUID
	To        int64 // Garbage.To for a partly expired manifest tree; otherwise 0
}

// minCollectedBytes is the minimum encoded size of a CollectedObject: a topic id, a one-byte partition number and an
// upload id.
const minCollectedBytes = 16 + 1 + 16

// Collected removes the garbage entries whose objects were deleted from the bucket, and ignores unknown entries. It has
// no result beyond the error.
type Collected struct {
	Objects []CollectedObject
}

// Type is TypeCollected.
func (Collected) Type() Type { return TypeCollected }

func (c Collected) appendBody(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(c.Objects)))
	for _, object := range c.Objects {
		dst = AppendPartition(dst, object.Partition)
		dst = append(dst, object.UploadID[:]...)
		dst = binary.AppendVarint(dst, object.To)
	}
	return dst
}

func readCollected(c *Cursor, version uint8) Command {
	return Collected{Objects: readList(c, minCollectedBytes, func(c *Cursor) CollectedObject {
		object := CollectedObject{Partition: c.Partition(), UploadID: c.UUID()}
		if version > version1 {
			object.To = c.Int64()
		}
		return object
	})}
}

// TopicCollected removes a DeletedTopic marker after all the topic's objects have been deleted from the bucket. It has
// no result beyond the error.
type TopicCollected struct {
	TopicID kafka.TopicID
}

// Type is TypeTopicCollected.
func (TopicCollected) Type() Type { return TypeTopicCollected }

func (c TopicCollected) appendBody(dst []byte) []byte { return append(dst, c.TopicID[:]...) }

func appendTierTarget(dst []byte, tp kafka.TopicIDPartition, epoch kafka.LeaderEpoch) []byte {
	dst = AppendPartition(dst, tp)
	return binary.AppendVarint(dst, int64(epoch))
}
