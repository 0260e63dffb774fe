package segment

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"slices"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// The segment object format, versions 1 and 2
//
// All numbers are big endian; times are Unix milliseconds, −1 unknown; checksums are CRC32C (Castagnoli); ranges are
// half-open. An object is data, a tail that describes the data, and a trailer that locates the tail:
//
//	┌──────────────────────────────────────────────────────────────┐ 0
//	│ data: record batches v2, byte for byte as in the local log   │
//	├──────────────────────────────────────────────────────────────┤ data bytes
//	│ tail: sections, in ascending order of their type             │
//	├──────────────────────────────────────────────────────────────┤ data bytes + tail bytes
//	│ trailer: 32 bytes                                            │
//	└──────────────────────────────────────────────────────────────┘
//
// Trailer, the last 32 bytes of a segment object and of the other kinds that Kind lists:
//
//	position  size  field
//	       0     8  data bytes: stored length of the data, which is where the tail begins
//	       8     4  tail bytes: length of the tail, without the trailer
//	      12     4  checksum of the tail
//	      16     1  kind: 1 segment, 2 leaf, 3 manifest node (both parts of the manifest), 4 checkpoint, 5 shard of one,
//	                6 restore point, 7 backup object
//	      17     1  version of this kind's format: for a segment 1, or 2 if it is packed
//	      18     2  reserved, 0
//	      20     4  checksum of the trailer's first 20 bytes
//	      24     8  magic "firn\r\n\x1a\n"
//
// Section: an unknown one is skipped, unless the lowest bit of its flags says that the object cannot be understood
// without it. Sections 1 to 4 are always there; one of 5 to 9 that is missing is empty.
//
//	       0     2  type
//	       2     2  flags: 1 = must be understood
//	       4     4  length of what follows
//
//	type  section
//	   1  identity: cluster id 16, topic id 16, partition 4, topic name (the rest)
//	   2  range: base offset 8, end offset 8, leader epoch of the upload 4, upload id 16, log start offset at the
//	      upload 8, base offset of the indexes 8. The object covers [base, end). The first batch may begin earlier
//	      (a log start inside a batch); between batches, before the first and after the last there may be holes.
//	   3  statistics: batches 8, records 8, min timestamp 8, max timestamp 8, its offset 8, first append time 8, last
//	      append time 8. Min timestamp is the smallest of the batches' first records.
//	   4  checksums of the data: chunk bytes 4, then 4 for each chunk; the last chunk may be shorter
//	   5  offset index: Kafka's .index entries (offset less the indexes' base offset 4, position in the data 4)
//	   6  time index: Kafka's .timeindex entries (timestamp 8, offset less the indexes' base offset 4)
//	   7  aborted transactions that overlap the range: Kafka's .txnindex entries (version 0 2, producer id 8, first
//	      offset 8, last offset 8, last stable offset 8)
//	   8  leader epochs from the log start to the end of the range: epoch 4, start offset 8
//	   9  producer state at the end of the range: a whole file in Kafka's .snapshot format
//	  10  packing, must be understood: codec 1 (1 zstd, 2 or 3 columns), plain data bytes 8, each chunk's stored length 4
//	  11  lost offsets, must be understood, only if there are any: base offset 8, end offset 8 of each range
//	  12  compacted end, only while the backup is on: offset 8 below which later records may have replaced the object's
//	  13  time bounds, only if known: min timestamp 8, max timestamp without transaction markers 8
//
// Version 2 is a packed object, and is the only one with section 10. Its data is the stored chunks of section 4, of at
// most 1 MiB each. A chunk whose stored length is its plain length is not compressed. Any other is shorter, and is a
// zstd frame with a window of at most 1 MiB; there is at least one. From codec 2 it may instead be in columns (see
// columns.go). Positions and checksums in the other sections are those of the plain data.
//
// Key, never reused, because each upload has a new random id (ids in hexadecimal, offsets in 20 decimal
// digits, the epoch in 10):
//
//	<cluster id>/<topic id>/<partition>/seg/<base>-<end>-<leader epoch>-<upload id>.seg
//
// Sealed parts of the manifest (package manifest) have keys of the same form, with "leaf" and "node" for "seg".

// Tail is a segment object's metadata: enough to serve its data, and to restore the partition's state from its newest
// object alone. Byte slices of a parsed tail alias what was parsed.
type Tail struct {
	ClusterID kafka.UUID
	Partition kafka.TopicIDPartition
	Topic     string // the name at the time of the upload

	BaseOffset      int64 // the object covers [BaseOffset, EndOffset)
	EndOffset       int64
	LeaderEpoch     kafka.LeaderEpoch // the leader epoch of the original upload; rewrites keep it
	UploadID        kafka.UUID
	LogStartOffset  int64 // the partition's log start offset at the time of the upload; at most BaseOffset
	IndexBaseOffset int64 // base of the relative offsets in both indexes

	Contents        // statistics and checksums of the data
	FirstAppendedAt int64
	LastAppendedAt  int64

	OffsetIndex         []byte // Kafka's .index format, with positions in the object's data
	TimeIndex           []byte // Kafka's .timeindex format
	AbortedTransactions []AbortedTransaction
	LeaderEpochs        epochs.History // from the log start offset to EndOffset
	ProducerSnapshot    []byte         // Kafka's .snapshot format

	Lost []Lost // offsets lost to corruption, in ascending order

	// CompactedEnd is the offset up to which the log may have been compacted before the upload, or 0 if that is not above
	// EndOffset. Uploads set it while the continuous backup is enabled, the compaction of remote segments raises it, and
	// other rewrites carry it over. A restore point that ends below it may lack both a record that compaction removed and
	// the newer record with the same key.
	CompactedEnd int64

	TimeBounds TimeBounds
	// WantsTimeBounds makes New compute TimeBounds. The caller can preset TimeBounds.Min to save decoding the records.
	// WantsTimeBounds is not stored in the object.
	WantsTimeBounds bool

	// StoredEnds holds the end position of each stored chunk of a packed object, and is nil if the object is not packed.
	// All other positions and sizes in a Tail refer to the uncompressed data.
	StoredEnds []int64
	HasColumns bool // some chunks of a packed object are stored in columns
	Unfinished bool // with HasColumns: there was no time to try columns on the other chunks

	parsedBytes int32 // the parsed length, which includes unknown sections; 0 if the tail was not parsed
}

// AbortedTransaction is one entry of Kafka's transaction index.
type AbortedTransaction struct {
	ProducerID  int64
	FirstOffset int64
	// The offset of the abort marker, as in Kafka's file; a rewrite may lower it if the marker was lost.
	LastOffset       int64
	LastStableOffset int64
}

// Aborted returns the aborted transactions that overlap [start, end), sorted by first offset. A tail lists every
// aborted transaction that overlaps its object, even if the abort marker is in a later segment.
func (t *Tail) Aborted(start, end int64) (found []AbortedTransaction) {
	for _, transaction := range t.AbortedTransactions {
		if transaction.LastOffset >= start && transaction.FirstOffset < end {
			found = append(found, transaction)
		}
	}
	slices.SortFunc(found, func(a, b AbortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	return found
}

// The sections of a tail.
const (
	sectionIdentity            = 1
	sectionRange               = 2
	sectionStatistics          = 3
	sectionChecksums           = 4
	sectionOffsetIndex         = 5
	sectionTimeIndex           = 6
	sectionAbortedTransactions = 7
	sectionLeaderEpochs        = 8
	sectionProducerSnapshot    = 9
	plainSections              = 9
	sectionPacking             = 10
	sectionLost                = 11
	sectionCompacted           = 12
	sectionTimeBounds          = 13
)

const (
	sectionHeaderSize  = 8
	sectionMustBeKnown = 1 // flag: readers that do not know the section must reject the object

	identityFixedSize = 36
	rangeSize         = 52
	statisticsSize    = 56
	epochSize         = 12
	abortedSize       = 34
	abortedVersion    = 0 // the version of Kafka's .txnindex entries

	offsetEntrySize = 8
	timeEntrySize   = 12
)

// Key returns the object's key.
func (t *Tail) Key() Key {
	return Key{Kind: KindSegment, ClusterID: t.ClusterID, Partition: t.Partition,
		BaseOffset: t.BaseOffset, EndOffset: t.EndOffset,
		LeaderEpoch: t.LeaderEpoch, UploadID: t.UploadID}
}

// EncodedBytes returns the encoded size of the tail, including the trailer.
func (t *Tail) EncodedBytes() int32 {
	if t.parsedBytes > 0 {
		return t.parsedBytes
	}
	sections := identityFixedSize + len(t.Topic) + rangeSize + statisticsSize + 4 + 4*len(t.Checksums) +
		len(t.OffsetIndex) + len(t.TimeIndex) + abortedSize*len(t.AbortedTransactions) +
		epochSize*len(t.LeaderEpochs) + len(t.ProducerSnapshot)
	if t.IsPacked() {
		sections += sectionHeaderSize + packingFixedSize + 4*len(t.StoredEnds)
	}
	if len(t.Lost) > 0 {
		sections += sectionHeaderSize + lostSize*len(t.Lost)
	}
	if t.CompactedEnd > 0 {
		sections += sectionHeaderSize + 8
	}
	if t.TimeBounds.Min.Known {
		sections += sectionHeaderSize + timeBoundsSize
	}
	return int32(sections + plainSections*sectionHeaderSize + TrailerSize)
}

// Entry returns the object's manifest entry.
func (t *Tail) Entry() command.SegmentEntry {
	entry := command.SegmentEntry{
		BaseOffset:         t.BaseOffset,
		EndOffset:          t.EndOffset,
		LeaderEpoch:        t.LeaderEpoch,
		UploadID:           t.UploadID,
		DataBytes:          t.DataBytes,
		TailBytes:          t.EncodedBytes(),
		MinTimestamp:       t.MinTimestamp,
		MaxTimestamp:       t.MaxTimestamp,
		MaxTimestampOffset: t.MaxTimestampOffset,
		FirstAppendedAt:    t.FirstAppendedAt,
		LastAppendedAt:     t.LastAppendedAt,
	}
	entry.ObjectBytes = t.StoredBytes() + int64(entry.TailBytes)
	if t.IsPacked() {
		entry.Flags |= command.Packed
	}
	if t.HasColumns && !t.Unfinished {
		entry.Flags |= command.HasColumns
	}
	if len(t.AbortedTransactions) > 0 {
		entry.Flags |= command.HasAbortedTransactions
	}
	if len(t.Lost) > 0 {
		entry.Flags |= command.HasLostOffsets
	}
	if t.TimeBounds.Min.Known {
		entry.Flags |= command.HasTimeBounds
		entry.MinTimestamp = t.TimeBounds.storedMin()
	}
	return entry
}

// AppendTo appends everything that follows the data: the tail and the trailer.
func (t *Tail) AppendTo(dst []byte) []byte {
	start := len(dst)
	dst = t.appendIdentity(dst)
	dst = t.appendRange(dst)
	dst = t.appendStatistics(dst)
	dst = t.appendChecksums(dst)
	dst = append(appendSection(dst, sectionOffsetIndex, len(t.OffsetIndex)), t.OffsetIndex...)
	dst = append(appendSection(dst, sectionTimeIndex, len(t.TimeIndex)), t.TimeIndex...)
	dst = t.appendAbortedTransactions(dst)
	dst = t.appendLeaderEpochs(dst)
	dst = append(appendSection(dst, sectionProducerSnapshot, len(t.ProducerSnapshot)), t.ProducerSnapshot...)
	if t.IsPacked() {
		dst = t.appendPacking(dst)
	}
	if len(t.Lost) > 0 {
		dst = t.appendLost(dst)
	}
	if t.CompactedEnd > 0 {
		dst = binary.BigEndian.AppendUint64(appendSection(dst, sectionCompacted, 8), uint64(t.CompactedEnd))
	}
	if t.TimeBounds.Min.Known {
		dst = t.TimeBounds.appendTo(dst)
	}
	trailer := Trailer{DataBytes: t.StoredBytes(), TailBytes: int32(len(dst) - start),
		TailChecksum: crc32.Checksum(dst[start:], castagnoli), Kind: KindSegment, Version: t.version()}
	return trailer.AppendTo(dst)
}

func (t *Tail) appendIdentity(dst []byte) []byte {
	dst = appendSection(dst, sectionIdentity, identityFixedSize+len(t.Topic))
	dst = append(dst, t.ClusterID[:]...)
	dst = append(dst, t.Partition.ID[:]...)
	dst = binary.BigEndian.AppendUint32(dst, uint32(t.Partition.Partition))
	return append(dst, t.Topic...)
}

func (t *Tail) appendRange(dst []byte) []byte {
	dst = appendSection(dst, sectionRange, rangeSize)
	dst = binary.BigEndian.AppendUint64(dst, uint64(t.BaseOffset))
	dst = binary.BigEndian.AppendUint64(dst, uint64(t.EndOffset))
	dst = binary.BigEndian.AppendUint32(dst, uint32(t.LeaderEpoch))
	dst = append(dst, t.UploadID[:]...)
	dst = binary.BigEndian.AppendUint64(dst, uint64(t.LogStartOffset))
	return binary.BigEndian.AppendUint64(dst, uint64(t.IndexBaseOffset))
}

func (t *Tail) appendStatistics(dst []byte) []byte {
	dst = appendSection(dst, sectionStatistics, statisticsSize)
	for _, number := range []int64{t.BatchCount, t.RecordCount, t.MinTimestamp, t.MaxTimestamp, t.MaxTimestampOffset,
		t.FirstAppendedAt, t.LastAppendedAt} {
		dst = binary.BigEndian.AppendUint64(dst, uint64(number))
	}
	return dst
}

func (t *Tail) appendChecksums(dst []byte) []byte {
	dst = appendSection(dst, sectionChecksums, 4+4*len(t.Checksums))
	dst = binary.BigEndian.AppendUint32(dst, uint32(t.ChunkBytes))
	for _, checksum := range t.Checksums {
		dst = binary.BigEndian.AppendUint32(dst, checksum)
	}
	return dst
}

func (t *Tail) appendAbortedTransactions(dst []byte) []byte {
	dst = appendSection(dst, sectionAbortedTransactions, abortedSize*len(t.AbortedTransactions))
	for _, aborted := range t.AbortedTransactions {
		dst = binary.BigEndian.AppendUint16(dst, abortedVersion)
		for _, number := range []int64{aborted.ProducerID, aborted.FirstOffset, aborted.LastOffset,
			aborted.LastStableOffset} {
			dst = binary.BigEndian.AppendUint64(dst, uint64(number))
		}
	}
	return dst
}

func (t *Tail) appendLeaderEpochs(dst []byte) []byte {
	dst = appendSection(dst, sectionLeaderEpochs, epochSize*len(t.LeaderEpochs))
	for _, start := range t.LeaderEpochs {
		dst = binary.BigEndian.AppendUint32(dst, uint32(start.Epoch))
		dst = binary.BigEndian.AppendUint64(dst, uint64(start.StartOffset))
	}
	return dst
}

// appendSection appends a section header without the sectionMustBeKnown flag.
func appendSection(dst []byte, kind uint16, length int) []byte {
	dst = binary.BigEndian.AppendUint16(dst, kind)
	dst = binary.BigEndian.AppendUint16(dst, 0)
	return binary.BigEndian.AppendUint32(dst, uint32(length))
}
