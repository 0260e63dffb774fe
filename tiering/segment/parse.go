package segment

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// CorruptError reports where a segment object violates its format.
type CorruptError struct {
	Position int64 // the byte position in the object, as far as it is known
	Err      error
}

// Error returns the position and the cause.
func (e *CorruptError) Error() string {
	return fmt.Sprintf("corrupt segment object at byte %d: %s", e.Position, e.Err.Error())
}

// Unwrap returns the cause.
func (e *CorruptError) Unwrap() error { return e.Err }

func corrupt(position int64, format string, args ...any) error {
	return &CorruptError{Position: position, Err: fmt.Errorf(format, args...)}
}

// ParseTail parses an object's tail and trailer. data must extend from the start of the tail to the end of the object.
// The result aliases data.
func ParseTail(data []byte) (*Tail, error) {
	trailer, err := ParseTrailer(data)
	if err == nil {
		err = trailer.check()
	}
	if err == nil && int(trailer.TailBytes) != len(data)-TrailerSize {
		err = fmt.Errorf("the tail has %d bytes, but %d were read", trailer.TailBytes, len(data)-TrailerSize)
	}
	if err != nil {
		return nil, &CorruptError{Position: int64(max(0, len(data)-TrailerSize)), Err: err}
	}
	sections := data[:trailer.TailBytes]
	if got := crc32.Checksum(sections, castagnoli); got != trailer.TailChecksum {
		return nil, corrupt(trailer.DataBytes, "the tail's stored checksum is %08x but the computed checksum is %08x",
			trailer.TailChecksum,
			got)
	}
	t := &Tail{parsedBytes: int32(len(data))}
	t.DataBytes = trailer.DataBytes
	if err = t.parseSections(sections); err == nil {
		err = t.checkLayout(trailer)
	}
	if err == nil {
		err = t.check()
	}
	if err != nil {
		return nil, err
	}
	return t, nil
}

// parseSections parses the tail's sections. The caller has verified their checksum, but they may still be malformed.
func (t *Tail) parseSections(data []byte) error {
	position, previous, seen := t.DataBytes, 0, 0
	for len(data) > 0 {
		if len(data) < sectionHeaderSize {
			return corrupt(position, "the tail ends inside a section's header")
		}
		kind, flags := int(binary.BigEndian.Uint16(data)), binary.BigEndian.Uint16(data[2:])
		length := int64(binary.BigEndian.Uint32(data[4:]))
		data = data[sectionHeaderSize:]
		if length > int64(len(data)) {
			return corrupt(position, "section %d of %d bytes extends past the end of the tail", kind, length)
		}
		if kind <= previous {
			return corrupt(position, "section %d follows section %d", kind, previous)
		}
		if err := t.parseSection(kind, flags, data[:length:length]); err != nil {
			return &CorruptError{Position: position, Err: fmt.Errorf("section %d: %w", kind, err)}
		}
		if kind <= sectionChecksums {
			seen++
		}
		previous, data, position = kind, data[length:], position+sectionHeaderSize+length
	}
	if seen < sectionChecksums {
		return corrupt(position, "one of the sections 1 to %d is missing", sectionChecksums)
	}
	return nil
}

func (t *Tail) parseSection(kind int, flags uint16, data []byte) error {
	switch kind {
	case sectionIdentity:
		return t.parseIdentity(data)
	case sectionRange:
		return t.parseRange(data)
	case sectionStatistics:
		return t.parseStatistics(data)
	case sectionChecksums:
		return t.parseChecksums(data)
	case sectionOffsetIndex:
		t.OffsetIndex = data
		return checkMultiple(data, offsetEntrySize)
	case sectionTimeIndex:
		t.TimeIndex = data
		return checkMultiple(data, timeEntrySize)
	case sectionAbortedTransactions:
		return t.parseAbortedTransactions(data)
	case sectionLeaderEpochs:
		return t.parseLeaderEpochs(data)
	case sectionProducerSnapshot:
		t.ProducerSnapshot = data
		return nil
	case sectionPacking:
		return t.parsePacking(data)
	case sectionLost:
		return t.parseLost(data)
	case sectionTimeBounds:
		return t.TimeBounds.parse(data)
	case sectionCompacted:
		if len(data) != 8 {
			return fmt.Errorf("expected 8 bytes, but found %d", len(data))
		}
		t.CompactedEnd = max(int64At(data, 0), 0)
		return nil
	}
	if flags&sectionMustBeKnown != 0 {
		return fmt.Errorf("the section is mandatory but not supported by release %s", buildinfo.Release)
	}
	return nil
}

func (t *Tail) parseIdentity(data []byte) error {
	if len(data) < identityFixedSize {
		return fmt.Errorf("too short: %d bytes", len(data))
	}
	t.ClusterID, t.Partition.ID = kafka.UUID(data[:16]), kafka.TopicID(data[16:32])
	t.Partition.Partition = int32(binary.BigEndian.Uint32(data[32:]))
	t.Topic = string(data[identityFixedSize:])
	return nil
}

func (t *Tail) parseRange(data []byte) error {
	if len(data) != rangeSize {
		return fmt.Errorf("%d bytes, expected %d", len(data), rangeSize)
	}
	t.BaseOffset, t.EndOffset = int64At(data, 0), int64At(data, 8)
	t.LeaderEpoch = kafka.LeaderEpoch(binary.BigEndian.Uint32(data[16:]))
	t.UploadID = kafka.UUID(data[20:36])
	t.LogStartOffset, t.IndexBaseOffset = int64At(data, 36), int64At(data, 44)
	return nil
}

func (t *Tail) parseStatistics(data []byte) error {
	if len(data) != statisticsSize {
		return fmt.Errorf("%d bytes, expected %d", len(data), statisticsSize)
	}
	t.BatchCount, t.RecordCount = int64At(data, 0), int64At(data, 8)
	t.MinTimestamp, t.MaxTimestamp, t.MaxTimestampOffset = int64At(data, 16), int64At(data, 24), int64At(data, 32)
	t.FirstAppendedAt, t.LastAppendedAt = int64At(data, 40), int64At(data, 48)
	return nil
}

func (t *Tail) parseChecksums(data []byte) error {
	if len(data) < 4 {
		return fmt.Errorf("too short: %d bytes", len(data))
	}
	t.ChunkBytes = int64(binary.BigEndian.Uint32(data))
	data = data[4:]
	if t.ChunkBytes == 0 || len(data)%4 != 0 { // checkLayout verifies the number of checksums
		return fmt.Errorf("%d bytes of checksums do not match %d bytes of data in chunks of %d", len(data), t.DataBytes,
			t.ChunkBytes)
	}
	t.Checksums = make([]uint32, len(data)/4)
	for i := range t.Checksums {
		t.Checksums[i] = binary.BigEndian.Uint32(data[4*i:])
	}
	return nil
}

func (t *Tail) parseAbortedTransactions(data []byte) error {
	if err := checkMultiple(data, abortedSize); err != nil || len(data) == 0 {
		return err
	}
	t.AbortedTransactions = make([]AbortedTransaction, len(data)/abortedSize)
	for i := range t.AbortedTransactions {
		entry := data[i*abortedSize:]
		if version := binary.BigEndian.Uint16(entry); version != abortedVersion {
			return fmt.Errorf("entry %d has version %d", i, version)
		}
		t.AbortedTransactions[i] = AbortedTransaction{ProducerID: int64At(entry, 2), FirstOffset: int64At(entry, 10),
			LastOffset: int64At(entry, 18), LastStableOffset: int64At(entry, 26)}
	}
	return nil
}

func (t *Tail) parseLeaderEpochs(data []byte) error {
	if err := checkMultiple(data, epochSize); err != nil || len(data) == 0 {
		return err
	}
	t.LeaderEpochs = make(epochs.History, len(data)/epochSize)
	for i := range t.LeaderEpochs {
		entry := data[i*epochSize:]
		epoch := kafka.LeaderEpoch(binary.BigEndian.Uint32(entry))
		t.LeaderEpochs[i] = epochs.Start{Epoch: epoch, StartOffset: int64At(entry, 4)}
	}
	return nil
}

// check validates the fields against each other; it does not look at the data.
func (t *Tail) check() error {
	switch {
	case t.ClusterID.IsZero() || t.Partition.ID.IsZero() || t.Topic == "" || t.Partition.Partition < 0:
		return corrupt(t.DataBytes, "the cluster, topic or partition is missing")
	case t.UploadID.IsZero():
		return corrupt(t.DataBytes, "the upload id is missing")
	case t.BaseOffset < 0 || t.EndOffset <= t.BaseOffset || t.LeaderEpoch < 0:
		return corrupt(t.DataBytes, "invalid range [%d, %d) in leader epoch %d", t.BaseOffset, t.EndOffset, t.LeaderEpoch)
	case t.LogStartOffset < 0 || t.LogStartOffset > t.BaseOffset:
		return corrupt(t.DataBytes, "log start offset %d is past the start of the range, %d", t.LogStartOffset, t.BaseOffset)
	case t.IndexBaseOffset < 0 || t.IndexBaseOffset > t.EndOffset:
		return corrupt(t.DataBytes, "index base offset %d is past the end of the range, %d", t.IndexBaseOffset, t.EndOffset)
	case t.BatchCount < 0 || t.RecordCount < 0 || (t.BatchCount == 0) != (t.DataBytes == 0):
		return corrupt(t.DataBytes, "%d batches and %d records do not fit in %d bytes",
			t.BatchCount, t.RecordCount, t.DataBytes)
	}
	for i, start := range t.LeaderEpochs {
		if i > 0 && (start.Epoch <= t.LeaderEpochs[i-1].Epoch || start.StartOffset < t.LeaderEpochs[i-1].StartOffset) {
			return corrupt(t.DataBytes, "leader epoch %d does not follow %d", start.Epoch, t.LeaderEpochs[i-1].Epoch)
		}
	}
	return t.checkIndexes()
}

func checkMultiple(data []byte, entrySize int) error {
	if len(data)%entrySize != 0 {
		return fmt.Errorf("%d bytes is not a multiple of the entry size %d", len(data), entrySize)
	}
	return nil
}

func int64At(data []byte, position int) int64 { return int64(binary.BigEndian.Uint64(data[position:])) }
