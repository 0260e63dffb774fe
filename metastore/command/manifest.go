package command

import (
	"bytes"
	"cmp"
	"encoding/binary"

	"github.com/firnlog/firn/internal/kafka"
)

// MaxSealed is the maximum number of items in one sealed manifest object. In practice a leaf lists 64 items and a
// manifest node 256.
const MaxSealed = 1024

// Seal replaces consecutive top-level manifest items with a reference to an uploaded object that lists them. The log's
// contents do not change. It is accepted only if:
//   - LeaderEpoch and Version are current;
//   - the items from Reference.BaseOffset on have exactly the upload ids in Removed;
//   - they are one level below the reference, and match its summary;
//   - the reference's upload id is still reserved. The command consumes the reservation.
//
// The result is the image.TierState, even with an error. If the manifest has changed, the error is ErrTierMoved.
type Seal struct {
	Partition   kafka.TopicIDPartition
	LeaderEpoch kafka.LeaderEpoch
	Version     int64
	Removed     []kafka.UUID
	Reference   Reference
}

// Type is TypeSeal.
func (Seal) Type() Type { return TypeSeal }

func (c Seal) appendBody(dst []byte) []byte {
	dst = appendTierTarget(dst, c.Partition, c.LeaderEpoch)
	dst = binary.AppendVarint(dst, c.Version)
	dst = AppendUUIDs(dst, c.Removed)
	return c.Reference.AppendTo(dst)
}

func readSeal(c *Cursor) Command {
	return Seal{
		Partition:   c.Partition(),
		LeaderEpoch: c.LeaderEpoch(),
		Version:     c.Int64(),
		Removed:     c.UUIDs(),
		Reference:   c.reference(),
	}
}

// Below describes the expired part of the manifest reference that straddles the log start offset: the segments that end
// at or before that offset. The proposer counts them, because the state machine cannot read sealed manifest objects.
// Below is zero if no reference straddles the offset.
type Below struct {
	Reference kafka.UUID // upload id of the reference
	Segments  int64
	Bytes     int64 // total size of these segments' objects
}

func appendBelow(dst []byte, b Below) []byte {
	dst = append(dst, b.Reference[:]...)
	dst = binary.AppendVarint(dst, b.Segments)
	return binary.AppendVarint(dst, b.Bytes)
}

func readBelow(c *Cursor) Below {
	return Below{Reference: c.UUID(), Segments: c.Int64(), Bytes: c.Int64()}
}

// ReplaceRange replaces consecutive top-level manifest items with items that cover the same offsets: rewritten
// segments, or sealed manifest objects that list them along with the unchanged segments. It is accepted only if:
//   - LeaderEpoch and Version are current;
//   - the items from the base offset of Added[0] on have exactly the upload ids in Removed;
//   - Added is contiguous, and ends where the removed items end;
//   - each added item's upload id is in Removed (the item is kept) or in Consumed;
//   - all ids in Consumed are still reserved. The command consumes the reservations.
//
// An item that is removed and not added again becomes garbage: a segment as RemovedSegment, and a reference as
// ReplacedManifest, which covers only the sealed object. Objects dropped from the subtree of a removed reference must
// be listed in Discarded, as one of those two kinds. The result is the image.TierState, even with an error, unless a
// legal hold rejects the command.
type ReplaceRange struct {
	Partition   kafka.TopicIDPartition
	LeaderEpoch kafka.LeaderEpoch
	Version     int64
	Removed     []kafka.UUID
	Added       []Item
	Consumed    []kafka.UUID // upload ids of the added items and of new objects in their subtrees
	Discarded   []Garbage    // Partition, ElapsedMs and Index are filled in by the state machine
	Below       Below        // the expired part of an added reference that contains the log start offset, if there is one
	ElapsedMs   int64
	// Compacted is set if log compaction wrote the new segments, so that a legal hold rejects the command.
	Compacted bool
}

// bodyVersion returns 2 if Compacted is set, and otherwise 1. The version itself encodes the flag; the bodies are
// identical.
func (c ReplaceRange) bodyVersion() uint8 {
	if c.Compacted {
		return version2
	}
	return version1
}

// Type is TypeReplaceRange.
func (ReplaceRange) Type() Type { return TypeReplaceRange }

func (c ReplaceRange) appendBody(dst []byte) []byte {
	dst = appendTierTarget(dst, c.Partition, c.LeaderEpoch)
	dst = binary.AppendVarint(dst, c.Version)
	dst = AppendUUIDs(dst, c.Removed)
	dst = AppendItems(dst, c.Added)
	dst = AppendUUIDs(dst, c.Consumed)
	dst = binary.AppendUvarint(dst, uint64(len(c.Discarded)))
	for _, garbage := range c.Discarded {
		dst = AppendGarbage(dst, garbage)
	}
	dst = appendBelow(dst, c.Below)
	return binary.AppendVarint(dst, c.ElapsedMs)
}

func readReplaceRange(c *Cursor, version uint8) ReplaceRange {
	return ReplaceRange{
		Compacted:   version == version2,
		Partition:   c.Partition(),
		LeaderEpoch: c.LeaderEpoch(),
		Version:     c.Int64(),
		Removed:     c.UUIDs(),
		Added:       c.Items(),
		Consumed:    c.UUIDs(),
		Discarded:   readList(c, minGarbageBytes, (*Cursor).Garbage),
		Below:       readBelow(c),
		ElapsedMs:   c.Int64(),
	}
}

// MaxPins limits the pins of a cluster, and MaxPinRanges the partitions of one pin, so that leaked pins cannot fill the
// state database.
const (
	MaxPins      = 1024
	MaxPinRanges = 100_000
)

// PinSnapshot creates a pin, which protects the objects in its offset ranges from garbage collection until its deadline
// or an Unpin. Repeating the command with an identical pin changes nothing. It has no result beyond the error.
type PinSnapshot struct {
	Pin       Pin
	ElapsedMs int64
}

// Type is TypePinSnapshot.
func (PinSnapshot) Type() Type { return TypePinSnapshot }

func (c PinSnapshot) appendBody(dst []byte) []byte {
	return binary.AppendVarint(AppendPin(dst, c.Pin), c.ElapsedMs)
}

// ExtendPin sets a new deadline for a pin. It has no result beyond the error. After ErrNoPin, the pinned objects may
// already be deleted.
type ExtendPin struct {
	ID         kafka.UUID
	DeadlineMs int64
	ElapsedMs  int64
}

// Type is TypeExtendPin.
func (ExtendPin) Type() Type { return TypeExtendPin }

func (c ExtendPin) appendBody(dst []byte) []byte {
	dst = append(dst, c.ID[:]...)
	dst = binary.AppendVarint(dst, c.DeadlineMs)
	return binary.AppendVarint(dst, c.ElapsedMs)
}

// Unpin removes a pin. It is not an error if the pin does not exist.
type Unpin struct {
	ID kafka.UUID
}

// Type is TypeUnpin.
func (Unpin) Type() Type { return TypeUnpin }

func (c Unpin) appendBody(dst []byte) []byte { return append(dst, c.ID[:]...) }

// KeptCheckpoints is how many of the newest checkpoints are listed in the metadata.
const KeptCheckpoints = 8

// Compare orders checkpoints by Index and then by ID, which is also the order of their keys.
func (c CheckpointID) Compare(other CheckpointID) int {
	return cmp.Or(cmp.Compare(c.Index, other.Index), bytes.Compare(c.ID[:], other.ID[:]))
}

// CheckpointWritten records that a checkpoint is durable in the bucket. A checkpoint that is older than the newest
// recorded one is rejected, because it must come from another writer. It has no result beyond the error.
type CheckpointWritten struct {
	Checkpoint CheckpointID
	ElapsedMs  int64
}

// Type is TypeCheckpointWritten.
func (CheckpointWritten) Type() Type { return TypeCheckpointWritten }

func (c CheckpointWritten) appendBody(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, c.Checkpoint.Index)
	dst = append(dst, c.Checkpoint.ID[:]...)
	return binary.AppendVarint(dst, c.ElapsedMs)
}

func readCheckpointWritten(c *Cursor) Command {
	return CheckpointWritten{Checkpoint: CheckpointID{Index: c.Uvarint(), ID: c.UUID()}, ElapsedMs: c.Int64()}
}
