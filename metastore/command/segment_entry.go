package command

import (
	"encoding/binary"
	"fmt"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/kafka"
)

// SegmentFlags are properties of a remote segment that a reader needs before it fetches the tail, the indexes at the
// object's end. The high byte holds the origin: the index in image.Topic.Origins of the cluster that wrote the object.
// That cluster's id is the start of the object's key.
type SegmentFlags uint16

const (
	// HasAbortedTransactions is set if the object's tail (its indexes) lists aborted transactions that overlap its range.
	// A reference has the flag if any of its segments has it.
	HasAbortedTransactions SegmentFlags = 1 << 0
	// Packed is set if the object has compressed chunks, so it may be smaller than its data. A reference has the flag if
	// any of its segments has it. An item with this flag has version 2.
	Packed SegmentFlags = 1 << 1
	// HasLostOffsets is set if the object's tail lists offsets whose records were corrupt before the upload. A reference
	// has the flag if any of its segments has it.
	HasLostOffsets SegmentFlags = 1 << 2
	// HasTimeBounds is set if MinTimestamp is a lower bound for all records, and the object's tail stores the largest
	// timestamp excluding transaction markers. A reference has the flag if any of its segments has it.
	HasTimeBounds SegmentFlags = 1 << 3
	// HasColumns is set if some chunks of a packed object are stored in columns, and there was time to try them on all. A
	// reference has the flag if any of its segments has it.
	HasColumns SegmentFlags = 1 << 4

	originShift = 8
	// MaxOrigins is the maximum length of a topic's Origins, because an index into that list must fit in one byte.
	MaxOrigins = 1 << originShift
)

func (f SegmentFlags) origin() int { return int(f >> originShift) }

// itemVersion returns the version in which an item with these flags is encoded.
func (f SegmentFlags) itemVersion() byte {
	if f&Packed != 0 {
		return packedEntryVersion
	}
	return entryVersion
}

// hasKnownVersion reports whether an encoded item's version byte matches the version that its flags require.
func hasKnownVersion(item []byte) bool { return item[0] == SegmentFlags(item[3]).itemVersion() }

func (f SegmentFlags) withOrigin(origin int) SegmentFlags {
	return f&(1<<originShift-1) | SegmentFlags(origin)<<originShift
}

// SegmentEntry describes one segment object in the manifest: its offset range, and the fields that retention and
// lookups need. Times are Unix milliseconds, or −1 if unknown.
type SegmentEntry struct {
	BaseOffset         int64 // the range is [BaseOffset, EndOffset); the first batch may begin earlier
	EndOffset          int64
	LeaderEpoch        kafka.LeaderEpoch // the uploader's epoch; after a rewrite, that of the last source segment
	UploadID           kafka.UUID        // part of the object's key, never used twice
	DataBytes          int64             // size of the record batches, before packing
	ObjectBytes        int64             // size of the object: the stored batches and the indexes
	TailBytes          int32
	MinTimestamp       int64
	MaxTimestamp       int64
	MaxTimestampOffset int64
	FirstAppendedAt    int64
	LastAppendedAt     int64
	Flags              SegmentFlags
}

// Origin returns the index, in the topic's Origins, of the cluster that wrote the object.
func (e SegmentEntry) Origin() int { return e.Flags.origin() }

// IsPacked reports whether the object has compressed chunks.
func (e SegmentEntry) IsPacked() bool { return e.Flags&Packed != 0 }

// CanBePacked reports whether packing the object again might shrink it: with columns, or else with zstd alone.
func (e SegmentEntry) CanBePacked(columns bool) bool {
	return !e.IsPacked() || columns && e.Flags&HasColumns == 0
}

// UnpackedBytes returns the size of the object with all its chunks decompressed.
func (e SegmentEntry) UnpackedBytes() int64 {
	if e.IsPacked() {
		return e.DataBytes + int64(e.TailBytes)
	}
	return e.ObjectBytes
}

// WithOrigin returns a copy of e with the given origin, which must be less than MaxOrigins.
func (e SegmentEntry) WithOrigin(origin int) SegmentEntry {
	e.Flags = e.Flags.withOrigin(origin)
	return e
}

// Summary implements Item.
func (e SegmentEntry) Summary() Summary {
	return Summary{
		BaseOffset: e.BaseOffset, EndOffset: e.EndOffset, LeaderEpoch: e.LeaderEpoch, UploadID: e.UploadID, Flags: e.Flags,
		Segments: 1, DataBytes: e.DataBytes, ObjectBytes: e.ObjectBytes,
		MinTimestamp: e.MinTimestamp, MaxTimestamp: e.MaxTimestamp, MaxTimestampOffset: e.MaxTimestampOffset,
		FirstAppendedAt: e.FirstAppendedAt, LastAppendedAt: e.LastAppendedAt,
	}
}

// A manifest entry has a fixed size, big endian, so that a leaf of them can be searched in place:
//
//	position  size  field
//	       0     1  version: 2 with the flag packed, otherwise 1
//	       1     1  kind: 1 segment (2 leaf and 3 node are references, which are longer)
//	       2     2  origin (high byte), flags (low byte): 1 aborted transactions, 2 packed, 4 lost offsets,
//	                8 time bounds, 16 columns
//	       4     4  leader epoch
//	       8     8  base offset
//	      16     8  end offset (exclusive)
//	      24    16  upload id
//	      40     8  data bytes
//	      48     8  object bytes
//	      56     4  tail bytes
//	      60     8  min timestamp
//	      68     8  max timestamp
//	      76     8  offset of the max timestamp
//	      84     8  first append time
//	      92     8  last append time
const (
	SegmentEntrySize = 100

	entryVersion       = 1
	packedEntryVersion = 2
	kindSegment        = 1
)

// AppendTo appends the entry's 100 bytes.
func (e SegmentEntry) AppendTo(dst []byte) []byte {
	dst = append(dst, e.Flags.itemVersion(), kindSegment)
	dst = binary.BigEndian.AppendUint16(dst, uint16(e.Flags))
	dst = binary.BigEndian.AppendUint32(dst, uint32(e.LeaderEpoch))
	dst = binary.BigEndian.AppendUint64(dst, uint64(e.BaseOffset))
	dst = binary.BigEndian.AppendUint64(dst, uint64(e.EndOffset))
	dst = append(dst, e.UploadID[:]...)
	dst = binary.BigEndian.AppendUint64(dst, uint64(e.DataBytes))
	dst = binary.BigEndian.AppendUint64(dst, uint64(e.ObjectBytes))
	dst = binary.BigEndian.AppendUint32(dst, uint32(e.TailBytes))
	dst = binary.BigEndian.AppendUint64(dst, uint64(e.MinTimestamp))
	dst = binary.BigEndian.AppendUint64(dst, uint64(e.MaxTimestamp))
	dst = binary.BigEndian.AppendUint64(dst, uint64(e.MaxTimestampOffset))
	dst = binary.BigEndian.AppendUint64(dst, uint64(e.FirstAppendedAt))
	return binary.BigEndian.AppendUint64(dst, uint64(e.LastAppendedAt))
}

// segmentEntry decodes an entry without validating it. A command that fails to decode stops the state machine, so an
// invalid entry is instead rejected when its command is applied.
func (c *Cursor) segmentEntry() SegmentEntry {
	data := c.take(SegmentEntrySize)
	if data == nil {
		return SegmentEntry{}
	}
	if !hasKnownVersion(data) || data[1] != kindSegment {
		c.Fail(fmt.Sprintf("manifest entry of version %d and kind %d is not supported by release %s",
			data[0], data[1], buildinfo.Release))
		return SegmentEntry{}
	}
	return readEntry(data)
}

// readEntry decodes the first SegmentEntrySize bytes of an item, a layout that segment entries and references share.
func readEntry(data []byte) SegmentEntry {
	number := func(position int) int64 { return int64(binary.BigEndian.Uint64(data[position:])) }
	return SegmentEntry{
		Flags:              SegmentFlags(binary.BigEndian.Uint16(data[2:])),
		LeaderEpoch:        kafka.LeaderEpoch(binary.BigEndian.Uint32(data[4:])),
		BaseOffset:         number(8),
		EndOffset:          number(16),
		UploadID:           kafka.UUID(data[24:40]),
		DataBytes:          number(40),
		ObjectBytes:        number(48),
		TailBytes:          int32(binary.BigEndian.Uint32(data[56:])),
		MinTimestamp:       number(60),
		MaxTimestamp:       number(68),
		MaxTimestampOffset: number(76),
		FirstAppendedAt:    number(84),
		LastAppendedAt:     number(92),
	}
}

// Validate checks the entry's invariants.
func (e SegmentEntry) Validate() error {
	switch {
	case e.BaseOffset < 0 || e.EndOffset <= e.BaseOffset:
		return fmt.Errorf("invalid offset range [%d, %d): %w", e.BaseOffset, e.EndOffset, kafka.InvalidRequest)
	case e.IsPacked() && (e.ObjectBytes <= int64(e.TailBytes) || e.ObjectBytes >= e.UnpackedBytes()):
		return fmt.Errorf("a packed object of %d bytes cannot have %d bytes of data and %d of tail: %w",
			e.ObjectBytes, e.DataBytes, e.TailBytes, kafka.InvalidRequest)
	case e.DataBytes < 0 || e.TailBytes < 0 || e.ObjectBytes < e.DataBytes && !e.IsPacked():
		return fmt.Errorf("%d bytes of data do not fit in an object of %d bytes: %w",
			e.DataBytes, e.ObjectBytes, kafka.InvalidRequest)
	case e.UploadID.IsZero():
		return fmt.Errorf("an entry requires an upload id: %w", kafka.InvalidRequest)
	case e.LeaderEpoch < 0:
		return fmt.Errorf("invalid leader epoch %d: %w", e.LeaderEpoch, kafka.InvalidRequest)
	}
	return nil
}
