package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/firnlog/firn/internal/kafka"
)

// The byte positions of the fields of a batch. All integers are big-endian. The checksum covers everything from the
// attributes to the end, so a broker can set the base offset and leader epoch in the producer's own bytes without
// recomputing it.
const (
	atBaseOffset      = 0  // int64
	atLength          = 8  // int32; the number of bytes after this field
	atLeaderEpoch     = 12 // int32
	atMagic           = 16 // int8; at the same position in format versions 0 and 1
	atCRC             = 17 // uint32, Castagnoli
	atAttributes      = 21 // int16
	atLastOffsetDelta = 23 // int32
	atBaseTimestamp   = 27 // int64
	atMaxTimestamp    = 35 // int64
	atProducerID      = 43 // int64
	atProducerEpoch   = 51 // int16
	atBaseSequence    = 53 // int32
	atCount           = 57 // int32
	atRecords         = 61
)

const (
	// LogOverhead is the size of the base offset and length fields, which a batch's length does not include.
	LogOverhead = atLeaderEpoch
	// HeaderSize is the size of a batch without records, including LogOverhead.
	HeaderSize = atRecords
	// PrefixSize is the number of leading bytes of a batch that SizeOf needs: up to and including the magic byte.
	PrefixSize = atMagic + 1
	// Magic is the only version of the format that firn stores.
	Magic = 2
)

const (
	minLength = HeaderSize - LogOverhead
	maxLength = math.MaxInt32 - LogOverhead // a longer batch has a size that overflows Kafka's int32

	maxSequence int32 = math.MaxInt32 // sequences wrap from here to 0
)

// The bits of the attributes.
const (
	codecMask        = 0x07
	logAppendTimeBit = 0x08
	transactionalBit = 0x10
	controlBit       = 0x20
	deleteHorizonBit = 0x40
	knownAttributes  = codecMask | logAppendTimeBit | transactionalBit | controlBit | deleteHorizonBit
)

// Kafka's sentinel values for unset fields.
const (
	NoTimestamp     int64 = -1
	NoProducerID    int64 = -1
	NoProducerEpoch int16 = -1
	NoSequence      int32 = -1
)

// TimestampType indicates whether the producer or the broker set the timestamps of a batch.
type TimestampType int8

const (
	// CreateTime means that each record carries the timestamp set by its producer.
	CreateTime TimestampType = 0
	// LogAppendTime means that every record's timestamp is the batch's max timestamp, which the broker set when it
	// appended the batch.
	LogAppendTime TimestampType = 1
)

// String returns Kafka's name of the type, which is also the value of message.timestamp.type.
func (t TimestampType) String() string {
	if t == LogAppendTime {
		return "LogAppendTime"
	}
	return "CreateTime"
}

// ErrShort is returned when the data ends inside a batch. It does not imply corruption, since more data may follow.
var ErrShort = errors.New("data ends inside a record batch")

// CorruptError describes where and why a record batch is malformed.
type CorruptError struct {
	Position int // byte position in the input
	Reason   string
}

// Error returns a message with the position and the reason.
func (e *CorruptError) Error() string {
	return fmt.Sprintf("corrupt record batch at byte %d: %s", e.Position, e.Reason)
}

// Unwrap returns the Kafka error code.
func (e *CorruptError) Unwrap() error { return kafka.CorruptMessage }

// Batch is a view of exactly one record batch, valid as long as the memory that it aliases. Its methods assume that
// Next or SizeOf has validated the length. The header alone is enough to read header fields. Methods that read records
// or compute the checksum need the whole batch.
type Batch []byte

// SizeOf returns the total size of the batch that begins with prefix. It returns ErrShort if prefix is shorter than
// PrefixSize.
func SizeOf(prefix []byte) (int, error) {
	if len(prefix) < PrefixSize {
		return 0, ErrShort
	}
	if magic := int8(prefix[atMagic]); magic != Magic {
		return 0, &CorruptError{Position: atMagic, Reason: fmt.Sprintf("format version %d, expected 2", magic)}
	}
	length := int32(binary.BigEndian.Uint32(prefix[atLength:]))
	if length < minLength {
		return 0, &CorruptError{Position: atLength, Reason: fmt.Sprintf("length %d is shorter than a header", length)}
	}
	if length > maxLength {
		return 0, &CorruptError{Position: atLength, Reason: fmt.Sprintf("length %d overflows", length)}
	}
	return LogOverhead + int(length), nil
}

// Next splits the first batch off data, which must not be empty. It checks only the length and format version, and
// the result aliases data. ErrShort means that data ends inside the batch; anything else is a *CorruptError.
func Next(data []byte) (batch Batch, rest []byte, err error) {
	size, err := SizeOf(data)
	if err != nil {
		return nil, data, err
	}
	if size > len(data) {
		return nil, data, ErrShort
	}
	return Batch(data[:size:size]), data[size:], nil
}

// BaseOffset returns the first offset of the batch's range, even if compaction has removed that record. It is 0 in a
// producer's request.
func (b Batch) BaseOffset() int64 { return int64(binary.BigEndian.Uint64(b[atBaseOffset:])) }

// LastOffset is the offset of the last record the batch was written with; compaction does not change it.
func (b Batch) LastOffset() int64 { return b.BaseOffset() + int64(b.LastOffsetDelta()) }

// NextOffset is the offset after the batch: [BaseOffset, NextOffset) is its range.
func (b Batch) NextOffset() int64 { return b.LastOffset() + 1 }

// Size returns the size of the batch in bytes, including LogOverhead.
func (b Batch) Size() int { return LogOverhead + int(int32(binary.BigEndian.Uint32(b[atLength:]))) }

// LeaderEpoch is the epoch of the leader that appended the batch.
func (b Batch) LeaderEpoch() kafka.LeaderEpoch {
	return kafka.LeaderEpoch(binary.BigEndian.Uint32(b[atLeaderEpoch:]))
}

// Magic is the version of the format.
func (b Batch) Magic() int8 { return int8(b[atMagic]) }

// CRC is the checksum that the header carries.
func (b Batch) CRC() uint32 { return binary.BigEndian.Uint32(b[atCRC:]) }

// Attributes returns the raw attribute bits.
func (b Batch) Attributes() int16 { return int16(binary.BigEndian.Uint16(b[atAttributes:])) }

// Codec returns the compression codec of the records. The value is not validated; see Codec.Known.
func (b Batch) Codec() Codec { return Codec(b.Attributes() & codecMask) }

// TimestampType returns whether the batch uses CreateTime or LogAppendTime.
func (b Batch) TimestampType() TimestampType {
	if b.Attributes()&logAppendTimeBit != 0 {
		return LogAppendTime
	}
	return CreateTime
}

// IsTransactional reports whether the batch belongs to a transaction.
func (b Batch) IsTransactional() bool { return b.Attributes()&transactionalBit != 0 }

// IsControl reports whether the batch holds control records, which consumers skip.
func (b Batch) IsControl() bool { return b.Attributes()&controlBit != 0 }

// HasDeleteHorizon reports whether BaseTimestamp is the time from which tombstones may be removed (KIP-534).
func (b Batch) HasDeleteHorizon() bool { return b.Attributes()&deleteHorizonBit != 0 }

// LastOffsetDelta returns LastOffset minus BaseOffset.
func (b Batch) LastOffsetDelta() int32 { return int32(binary.BigEndian.Uint32(b[atLastOffsetDelta:])) }

// BaseTimestamp returns the timestamp to which the records' timestamp deltas are added. It is normally the first
// record's timestamp, but is the delete horizon if HasDeleteHorizon is true.
func (b Batch) BaseTimestamp() int64 { return int64(binary.BigEndian.Uint64(b[atBaseTimestamp:])) }

// MaxTimestamp is the largest timestamp of a record, or the append time.
func (b Batch) MaxTimestamp() int64 { return int64(binary.BigEndian.Uint64(b[atMaxTimestamp:])) }

// ProducerID is the id of an idempotent or transactional producer, else NoProducerID.
func (b Batch) ProducerID() int64 { return int64(binary.BigEndian.Uint64(b[atProducerID:])) }

// HasProducerID reports whether the producer is idempotent or transactional.
func (b Batch) HasProducerID() bool { return b.ProducerID() > NoProducerID }

// ProducerEpoch is the epoch of the producer id.
func (b Batch) ProducerEpoch() int16 { return int16(binary.BigEndian.Uint16(b[atProducerEpoch:])) }

// BaseSequence is the producer's sequence number of the first record.
func (b Batch) BaseSequence() int32 { return int32(binary.BigEndian.Uint32(b[atBaseSequence:])) }

// LastSequence returns the sequence number at LastOffset, or NoSequence if the batch has no base sequence. Sequences
// wrap to 0.
func (b Batch) LastSequence() int32 {
	base := b.BaseSequence()
	if base == NoSequence {
		return NoSequence
	}
	return AddSequence(base, b.LastOffsetDelta())
}

// AddSequence advances a sequence number, which wraps from the largest int32 to 0.
func AddSequence(sequence, increment int32) int32 {
	if sequence > maxSequence-increment {
		return increment - (maxSequence - sequence) - 1
	}
	return sequence + increment
}

// Count returns the number of records in the batch. After compaction it may be less than the number of offsets that the
// batch spans.
func (b Batch) Count() int32 { return int32(binary.BigEndian.Uint32(b[atCount:])) }

// Records are the encoded, possibly compressed records.
func (b Batch) Records() []byte { return b[atRecords:] }

// SetBaseOffset assigns the offset of the first record. The checksum does not cover it.
func (b Batch) SetBaseOffset(offset int64) {
	binary.BigEndian.PutUint64(b[atBaseOffset:], uint64(offset))
}

// SetLeaderEpoch assigns the epoch of the appending leader. The checksum does not cover it.
func (b Batch) SetLeaderEpoch(epoch kafka.LeaderEpoch) {
	binary.BigEndian.PutUint32(b[atLeaderEpoch:], uint32(epoch))
}

// ClearTransactional makes a data batch count as committed without a marker.
func (b Batch) ClearTransactional() {
	binary.BigEndian.PutUint16(b[atAttributes:], uint16(b.Attributes()&^transactionalBit))
	b.updateCRC()
}

// VerifyCRC compares the header's checksum with the bytes it covers.
func (b Batch) VerifyCRC() error {
	if computed := b.computeCRC(); computed != b.CRC() {
		return &CorruptError{
			Position: atCRC,
			Reason:   fmt.Sprintf("stored checksum is %08x but the computed checksum is %08x", b.CRC(), computed),
		}
	}
	return nil
}

func (b Batch) computeCRC() uint32 { return UpdateCRC(0, b[atAttributes:]) }

// updateCRC recomputes the checksum. Call it after every change to a field that the checksum covers.
func (b Batch) updateCRC() { binary.BigEndian.PutUint32(b[atCRC:], b.computeCRC()) }

// setTimestamps sets the timestamp type and max timestamp. It reports whether they have changed, in which case the
// caller must update the checksum. As in Kafka, a change also clears unknown attribute bits.
func (b Batch) setTimestamps(kind TimestampType, maxTimestamp int64) (changed bool) {
	if b.TimestampType() == kind && b.MaxTimestamp() == maxTimestamp {
		return false
	}
	attributes := b.Attributes() & knownAttributes &^ logAppendTimeBit
	if kind == LogAppendTime {
		attributes |= logAppendTimeBit
	}
	binary.BigEndian.PutUint16(b[atAttributes:], uint16(attributes))
	binary.BigEndian.PutUint64(b[atMaxTimestamp:], uint64(maxTimestamp))
	return true
}

// String returns a summary of the header for logs and tools.
func (b Batch) String() string {
	return fmt.Sprintf("batch [%d, %d) of %d records, %d bytes, %s", b.BaseOffset(), b.NextOffset(), b.Count(),
		b.Size(), b.Codec())
}
