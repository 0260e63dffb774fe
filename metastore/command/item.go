package command

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/kafka"
)

// Item is one element of a partition's manifest: either a SegmentEntry for one segment object, or a Reference to a
// sealed object that lists many. Items are passed by value and can be compared with ==. Different items have different
// upload ids.
type Item interface {
	// Summary returns the fields that lookups and retention need.
	Summary() Summary
	// Validate checks the item's invariants.
	Validate() error
	// AppendTo appends the item's fixed-size encoding, which ParseItem decodes.
	AppendTo(dst []byte) []byte
}

// Summary describes the part of the log that an item covers. Times are Unix milliseconds.
type Summary struct {
	Level       int   // 0 for a segment, 1 for a leaf (a list of segments), 2 for a manifest node (a list of leaves)
	BaseOffset  int64 // the range is [BaseOffset, EndOffset)
	EndOffset   int64
	LeaderEpoch kafka.LeaderEpoch // the leader epoch in the object's key; see SegmentEntry.LeaderEpoch
	UploadID    kafka.UUID
	Flags       SegmentFlags
	Segments    int64
	DataBytes   int64 // total size of the batches in all segments
	ObjectBytes int64 // total size of the segment objects, excluding sealed manifest objects

	MinTimestamp       int64 // the lowest MinTimestamp of the segments; −1 if it is unknown for any of them
	MaxTimestamp       int64 // the largest known record timestamp, or −1 if none is known
	MaxTimestampOffset int64 // offset of the first record with MaxTimestamp
	FirstAppendedAt    int64 // when the first record was appended; −1 if unknown for any segment
	LastAppendedAt     int64 // when the last record was appended; −1 if unknown for any segment
}

// Origin returns the index, in the topic's Origins, of the cluster that wrote the object.
func (s Summary) Origin() int { return s.Flags.origin() }

// Summarize aggregates a non-empty list of consecutive items. Level, LeaderEpoch, UploadID and the origin are left
// zero.
func Summarize(items []Item) Summary {
	first := items[0].Summary()
	sum := Summary{
		BaseOffset: first.BaseOffset, MinTimestamp: first.MinTimestamp, MaxTimestamp: first.MaxTimestamp,
		MaxTimestampOffset: first.MaxTimestampOffset,
		FirstAppendedAt:    first.FirstAppendedAt, LastAppendedAt: first.LastAppendedAt,
	}
	for _, item := range items {
		s := item.Summary()
		sum.EndOffset = s.EndOffset
		sum.Segments += s.Segments
		sum.DataBytes += s.DataBytes
		sum.ObjectBytes += s.ObjectBytes
		sum.Flags |= s.Flags.withOrigin(0)
		sum.MinTimestamp = min(sum.MinTimestamp, s.MinTimestamp)
		sum.FirstAppendedAt = min(sum.FirstAppendedAt, s.FirstAppendedAt)
		if s.LastAppendedAt < 0 || sum.LastAppendedAt < 0 {
			sum.LastAppendedAt = -1
		} else {
			sum.LastAppendedAt = max(sum.LastAppendedAt, s.LastAppendedAt)
		}
		if s.MaxTimestamp > sum.MaxTimestamp {
			sum.MaxTimestamp, sum.MaxTimestampOffset = s.MaxTimestamp, s.MaxTimestampOffset
		}
	}
	return sum
}

// Reference points to a sealed object: an immutable list of items in the bucket. Its summary covers all those items,
// including any that are now below the log start offset.
type Reference struct {
	Level              int               // LevelLeaf or LevelNode
	BaseOffset         int64             // the range is [BaseOffset, EndOffset)
	EndOffset          int64             // exclusive
	LeaderEpoch        kafka.LeaderEpoch // the leader epoch in the sealed object's key
	UploadID           kafka.UUID        // part of the sealed object's key, never used twice
	Segments           int64             // number of segments in the whole subtree
	DataBytes          int64             // total size of the batches in the subtree
	ObjectBytes        int64             // total size of the segment objects in the subtree
	SealedBytes        int32             // size of the sealed object itself
	Checksum           uint32            // CRC32C of the whole sealed object
	MinTimestamp       int64             // the lowest MinTimestamp of the segments; −1 if it is unknown for any of them
	MaxTimestamp       int64
	MaxTimestampOffset int64
	FirstAppendedAt    int64 // when the first record was appended; −1 if unknown for any segment
	LastAppendedAt     int64 // when the last record was appended; −1 if unknown for any segment
	Flags              SegmentFlags
}

// The levels of a Reference. A leaf lists segments, and a node lists leaves.
const (
	LevelLeaf = 1
	LevelNode = 2
)

// Origin returns the index, in the topic's Origins, of the cluster that wrote the sealed object.
func (r Reference) Origin() int { return r.Flags.origin() }

// WithOrigin returns a copy of r with the given origin, which must be less than MaxOrigins.
func (r Reference) WithOrigin(origin int) Reference {
	r.Flags = r.Flags.withOrigin(origin)
	return r
}

// Summary implements Item.
func (r Reference) Summary() Summary {
	return Summary{
		Level: r.Level, BaseOffset: r.BaseOffset, EndOffset: r.EndOffset, LeaderEpoch: r.LeaderEpoch, UploadID: r.UploadID,
		Flags: r.Flags, Segments: r.Segments, DataBytes: r.DataBytes, ObjectBytes: r.ObjectBytes,
		MinTimestamp: r.MinTimestamp, MaxTimestamp: r.MaxTimestamp, MaxTimestampOffset: r.MaxTimestampOffset,
		FirstAppendedAt: r.FirstAppendedAt, LastAppendedAt: r.LastAppendedAt,
	}
}

// Covers reports whether r's offsets, totals, timestamps and flags equal the aggregate of items.
func (r Reference) Covers(items []Item) bool {
	if len(items) == 0 {
		return false
	}
	want, got := Summarize(items), r.Summary()
	got.Level, got.LeaderEpoch, got.UploadID, got.Flags = 0, 0, kafka.UUID{}, got.Flags.withOrigin(0)
	return got == want
}

// A Reference has a fixed-size, big-endian encoding, whose first 100 bytes are laid out like a SegmentEntry:
//
//	position  size  field
//	       0     1  version: 2 with the flag packed, otherwise 1
//	       1     1  kind: 2 leaf, 3 node
//	       2     2  origin (high byte), flags (low byte): see SegmentFlags
//	       4     4  leader epoch
//	       8     8  base offset
//	      16     8  end offset (exclusive)
//	      24    16  upload id
//	      40     8  data bytes of all segments
//	      48     8  object bytes of all segments
//	      56     4  size of the sealed object
//	      60     8  min timestamp
//	      68     8  max timestamp
//	      76     8  offset of the max timestamp
//	      84     8  first append time
//	      92     8  last append time
//	     100     8  segments
//	     108     4  checksum of the sealed object
const (
	ReferenceSize = 112

	referenceSegments = 100
	referenceChecksum = 108
)

// AppendTo appends the reference's 112 bytes.
func (r Reference) AppendTo(dst []byte) []byte {
	start := len(dst)
	dst = SegmentEntry{
		BaseOffset: r.BaseOffset, EndOffset: r.EndOffset, LeaderEpoch: r.LeaderEpoch, UploadID: r.UploadID,
		DataBytes: r.DataBytes, ObjectBytes: r.ObjectBytes, TailBytes: r.SealedBytes,
		MinTimestamp: r.MinTimestamp, MaxTimestamp: r.MaxTimestamp, MaxTimestampOffset: r.MaxTimestampOffset,
		FirstAppendedAt: r.FirstAppendedAt, LastAppendedAt: r.LastAppendedAt, Flags: r.Flags,
	}.AppendTo(dst)
	dst[start+1] = kindSegment + byte(r.Level)
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.Segments))
	return binary.BigEndian.AppendUint32(dst, r.Checksum)
}

// Validate implements Item.
func (r Reference) Validate() error {
	switch {
	case r.Level != LevelLeaf && r.Level != LevelNode:
		return fmt.Errorf("invalid reference level %d: %w", r.Level, kafka.InvalidRequest)
	case r.BaseOffset < 0 || r.EndOffset <= r.BaseOffset:
		return fmt.Errorf("invalid offset range [%d, %d): %w", r.BaseOffset, r.EndOffset, kafka.InvalidRequest)
	case r.DataBytes < 0 || r.ObjectBytes < 0 || r.ObjectBytes < r.DataBytes && r.Flags&Packed == 0 ||
		r.Segments < 1 || r.SealedBytes < 1:
		return fmt.Errorf("inconsistent reference: %d bytes of data in %d segment objects of %d bytes, listed in %d bytes: "+
			"%w",
			r.DataBytes, r.Segments, r.ObjectBytes, r.SealedBytes, kafka.InvalidRequest)
	case r.UploadID.IsZero():
		return fmt.Errorf("a reference requires an upload id: %w", kafka.InvalidRequest)
	case r.LeaderEpoch < 0:
		return fmt.Errorf("invalid leader epoch %d: %w", r.LeaderEpoch, kafka.InvalidRequest)
	}
	return nil
}

// ParseItem decodes and validates one manifest item.
func ParseItem(data []byte) (Item, error) {
	c := NewCursor(data)
	item := c.Item()
	err := c.Finish()
	if err == nil {
		err = item.Validate()
	}
	if err != nil {
		return nil, fmt.Errorf("manifest item: %w", err)
	}
	return item, nil
}

// ParseSummary is like ParseItem, but returns only the summary and does not allocate.
func ParseSummary(data []byte) (summary Summary, err error) {
	c := NewCursor(data)
	if c.atReference() {
		reference := c.reference()
		if err = c.Finish(); err == nil {
			summary, err = reference.Summary(), reference.Validate()
		}
	} else {
		entry := c.segmentEntry()
		if err = c.Finish(); err == nil {
			summary, err = entry.Summary(), entry.Validate()
		}
	}
	if err != nil {
		return Summary{}, fmt.Errorf("manifest item: %w", err)
	}
	return summary, nil
}

func (c *Cursor) atReference() bool {
	return c.err == nil && c.Remaining() > 1 && c.data[c.position+1] != kindSegment
}

// Item reads a manifest item without validating it. It returns nil after an error.
func (c *Cursor) Item() Item {
	if c.atReference() {
		if reference := c.reference(); c.err == nil {
			return reference
		}
		return nil
	}
	if entry := c.segmentEntry(); c.err == nil {
		return entry
	}
	return nil
}

// reference reads a Reference without validating it; see segmentEntry for the reason.
func (c *Cursor) reference() Reference {
	data := c.take(ReferenceSize)
	if data == nil {
		return Reference{}
	}
	level := int(data[1]) - kindSegment
	if !hasKnownVersion(data) || level < LevelLeaf || level > LevelNode {
		c.Fail(fmt.Sprintf("manifest item of version %d and kind %d is not supported by release %s",
			data[0], data[1], buildinfo.Release))
		return Reference{}
	}
	same := readEntry(data)
	return Reference{
		Level: level, BaseOffset: same.BaseOffset, EndOffset: same.EndOffset, LeaderEpoch: same.LeaderEpoch,
		UploadID: same.UploadID, DataBytes: same.DataBytes, ObjectBytes: same.ObjectBytes, SealedBytes: same.TailBytes,
		MinTimestamp: same.MinTimestamp, MaxTimestamp: same.MaxTimestamp, MaxTimestampOffset: same.MaxTimestampOffset,
		FirstAppendedAt: same.FirstAppendedAt, LastAppendedAt: same.LastAppendedAt, Flags: same.Flags,
		Segments: int64(binary.BigEndian.Uint64(data[referenceSegments:])),
		Checksum: binary.BigEndian.Uint32(data[referenceChecksum:]),
	}
}

// AppendItems appends a list of items.
func AppendItems(dst []byte, items []Item) []byte {
	dst = slices.Grow(dst, binary.MaxVarintLen64+len(items)*ReferenceSize)
	dst = binary.AppendUvarint(dst, uint64(len(items)))
	for _, item := range items {
		dst = item.AppendTo(dst)
	}
	return dst
}

// Items reads a list of items; an empty one is nil.
func (c *Cursor) Items() []Item { return readList(c, SegmentEntrySize, (*Cursor).Item) }

// ParseItems reads what AppendItems has written and validates the items. Trailing bytes are an error.
func ParseItems(data []byte) ([]Item, error) {
	c := NewCursor(data)
	items := c.Items()
	err := c.Finish()
	for i := 0; i < len(items) && err == nil; i++ {
		err = items[i].Validate()
	}
	if err != nil {
		return nil, fmt.Errorf("manifest items: %w", err)
	}
	return items, nil
}
