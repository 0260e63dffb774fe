package command

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/kafka"
)

// GarbageKind is the reason why an object became garbage.
type GarbageKind uint8

const (
	// RemovedSegment is a remote segment that was removed from the log. Its object key is derived from the offset range,
	// leader epoch, origin and upload id.
	RemovedSegment GarbageKind = 1
	// LapsedUpload is an upload reservation that expired without a commit, so an object with its upload id may exist. The
	// collector looks for it by listing the partition's segments from BaseOffset on, and lists them again after one upload
	// timeout, because a PUT may complete late.
	LapsedUpload GarbageKind = 2
	// ExpiredTree is the part of the sealed manifest Tree that is below the log start offset. If Whole is set, all its
	// segments are deleted, then the sealed objects that list them, the root last. Otherwise only the segments that end in
	// (From, To] are deleted, because the sealed objects still list live segments.
	ExpiredTree GarbageKind = 3
	// ReplacedManifest is a sealed manifest object that was replaced. Only that object is deleted, because the items in it
	// may still be live. Its key is derived from Tree.
	ReplacedManifest GarbageKind = 4
	// LapsedRewrite is like LapsedUpload, for an object that was meant to replace manifest items. The object may be a
	// segment, a manifest leaf or a manifest node at or after BaseOffset, so the key prefixes of all three kinds must be
	// listed.
	LapsedRewrite GarbageKind = 5
)

// Garbage describes objects that may be in the bucket, and that no log refers to any more.
type Garbage struct {
	Partition kafka.TopicIDPartition
	Kind      GarbageKind
	UploadID  kafka.UUID
	// Origin is the index, in the topic's Origins, of the cluster that wrote the object. It is unset for LapsedUpload and
	// LapsedRewrite, whose objects this cluster wrote.
	Origin      int
	LeaderEpoch kafka.LeaderEpoch
	BaseOffset  int64 // for a lapsed upload, the lowest possible base offset
	EndOffset   int64 // exclusive; −1 for a lapsed upload
	ObjectBytes int64 // size of the objects to delete, excluding the leaves below a manifest node; 0 for a lapsed upload
	ElapsedMs   int64 // the cluster's elapsed time when the objects became garbage; starts the grace period
	// Index is the metadata log index of the command that created this entry. Checkpoints at or after that index do not
	// refer to the objects.
	Index uint64

	// The following fields apply to ExpiredTree. Tree also applies to ReplacedManifest.

	Tree  Reference
	Whole bool
	From  int64 // segments that end at or before From belong to earlier entries; 0 if Whole
	To    int64 // this entry covers the segments that end in (From, To]; 0 if Whole
}

// Object returns the identifier of this entry in a Collected command.
func (g Garbage) Object() CollectedObject {
	return CollectedObject{Partition: g.Partition, UploadID: g.UploadID, To: g.To}
}

// AppendGarbage appends a garbage entry without its Partition field.
func AppendGarbage(dst []byte, g Garbage) []byte {
	dst = append(dst, byte(g.Kind))
	dst = append(dst, g.UploadID[:]...)
	dst = binary.AppendUvarint(dst, uint64(g.Origin))
	dst = binary.AppendVarint(dst, int64(g.LeaderEpoch))
	dst = binary.AppendVarint(dst, g.BaseOffset)
	dst = binary.AppendVarint(dst, g.EndOffset)
	dst = binary.AppendVarint(dst, g.ObjectBytes)
	dst = binary.AppendVarint(dst, g.ElapsedMs)
	dst = binary.AppendUvarint(dst, g.Index)
	if !g.hasTree() {
		return dst
	}
	dst = g.Tree.AppendTo(dst)
	dst = AppendBool(dst, g.Whole)
	dst = binary.AppendVarint(dst, g.From)
	return binary.AppendVarint(dst, g.To)
}

func (g Garbage) hasTree() bool { return g.Kind == ExpiredTree || g.Kind == ReplacedManifest }

// minGarbageBytes is the minimum encoded size of a Garbage: the kind, the upload id and seven one-byte varints.
const minGarbageBytes = 1 + 16 + 7

// Garbage reads what AppendGarbage has written.
func (c *Cursor) Garbage() Garbage {
	g := Garbage{
		Kind: GarbageKind(c.Uint8()), UploadID: c.UUID(), Origin: c.origin(), LeaderEpoch: c.LeaderEpoch(),
		BaseOffset: c.Int64(), EndOffset: c.Int64(), ObjectBytes: c.Int64(), ElapsedMs: c.Int64(), Index: c.Uvarint(),
	}
	if c.err == nil && g.hasTree() {
		g.Tree, g.Whole, g.From, g.To = c.reference(), c.Bool(), c.Int64(), c.Int64()
	}
	return g
}

func (c *Cursor) origin() int {
	origin := c.Uvarint()
	if origin >= MaxOrigins {
		c.Fail("an origin must fit in one byte")
		return 0
	}
	return int(origin)
}

// DeletedTopic is the durable marker of a deleted topic that was tiered, or whose deletion could be undone. Unless Kept
// is set, all objects under the topic's id are garbage, in the key prefix of every cluster in Origins.
type DeletedTopic struct {
	ID         kafka.TopicID
	Name       string
	Partitions int32
	ElapsedMs  int64        // the cluster's elapsed time at the deletion, or at a later update such as a last upload
	Index      uint64       // the metadata log index of the deletion, or of the command that made it final
	Origins    []kafka.UUID // the clusters that wrote the topic's objects; empty means only this cluster
	Kept       bool         // its objects are not garbage: they stay forever or until DropDeleted
}

// CheckpointID names a checkpoint of the cluster that is durable in the bucket.
type CheckpointID struct {
	Index uint64 // the checkpoint reflects the metadata log at least up to this index
	ID    kafka.UUID
}

// PartitionRange is the offset range [From, To) of a partition.
type PartitionRange struct {
	Partition int32
	From, To  int64
}

// Pin protects the objects in fixed offset ranges of a topic from garbage collection, until it is released or expires.
type Pin struct {
	ID         kafka.UUID
	TopicID    kafka.TopicID
	Ranges     []PartitionRange // sorted by partition; at most one range per partition
	DeadlineMs int64            // when the pin expires, in the cluster's elapsed time
}

// AppendPin appends a pin.
func AppendPin(dst []byte, p Pin) []byte {
	dst = append(dst, p.ID[:]...)
	dst = append(dst, p.TopicID[:]...)
	dst = binary.AppendUvarint(dst, uint64(len(p.Ranges)))
	for _, part := range p.Ranges {
		dst = binary.AppendVarint(dst, int64(part.Partition))
		dst = binary.AppendVarint(dst, part.From)
		dst = binary.AppendVarint(dst, part.To)
	}
	return binary.AppendVarint(dst, p.DeadlineMs)
}

// Pin reads a pin.
func (c *Cursor) Pin() Pin {
	const minBytes = 3 // three one-byte varints
	return Pin{
		ID: c.UUID(), TopicID: c.UUID(),
		Ranges: readList(c, minBytes, func(c *Cursor) PartitionRange {
			return PartitionRange{Partition: c.Int32(), From: c.Int64(), To: c.Int64()}
		}),
		DeadlineMs: c.Int64(),
	}
}
