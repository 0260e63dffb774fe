package segment

import (
	"encoding/binary"
	"sort"
)

// offsetEntry is an offset index entry: the position of a batch, and an offset that no earlier batch reaches.
type offsetEntry struct {
	offset   int64
	position int64
}

// timeEntry is a time index entry: no record up to offset has a larger timestamp.
type timeEntry struct {
	timestamp int64
	offset    int64
}

func (t *Tail) offsetEntries() int { return len(t.OffsetIndex) / offsetEntrySize }

func (t *Tail) offsetEntry(i int) offsetEntry {
	entry := t.OffsetIndex[i*offsetEntrySize:]
	return offsetEntry{
		offset:   t.IndexBaseOffset + int64(int32(binary.BigEndian.Uint32(entry))),
		position: int64(int32(binary.BigEndian.Uint32(entry[4:]))),
	}
}

func (t *Tail) timeEntries() int { return len(t.TimeIndex) / timeEntrySize }

func (t *Tail) timeEntry(i int) timeEntry {
	entry := t.TimeIndex[i*timeEntrySize:]
	return timeEntry{
		timestamp: int64At(entry, 0),
		offset:    t.IndexBaseOffset + int64(int32(binary.BigEndian.Uint32(entry[8:]))),
	}
}

// Position returns the byte position in the data from which to scan for the batch that contains offset. A batch starts
// there, and all earlier batches end below offset.
func (t *Tail) Position(offset int64) int64 {
	n := sort.Search(t.offsetEntries(), func(i int) bool { return t.offsetEntry(i).offset > offset })
	if n == 0 {
		return 0
	}
	return t.offsetEntry(n - 1).position
}

// PositionPast returns the byte position in the data at which a scan for records below offset can stop. It is a batch
// boundary or the end of the data, and no record after it is below offset.
func (t *Tail) PositionPast(offset int64) int64 {
	n := sort.Search(t.offsetEntries(), func(i int) bool { return t.offsetEntry(i).offset >= offset-1 })
	if n+1 >= t.offsetEntries() {
		return t.DataBytes
	}
	return t.offsetEntry(n + 1).position
}

// Cut is a batch boundary at which a segment's data can be split.
type Cut struct {
	Position int64 // a batch begins here, or the data ends
	Below    int64 // all records before the cut have lower offsets
	From     int64 // all records from the cut on have this offset or a higher one
}

// Cut returns the first indexed batch boundary at or after position, or else the end of the data.
func (t *Tail) Cut(position int64) Cut {
	n := sort.Search(t.offsetEntries(), func(i int) bool { return t.offsetEntry(i).position >= position })
	if n == t.offsetEntries() {
		return Cut{Position: t.DataBytes, Below: t.EndOffset, From: t.EndOffset}
	}
	at := t.offsetEntry(n)
	cut := Cut{Position: at.position, Below: at.offset, From: t.BaseOffset}
	if n > 0 {
		cut.From = max(cut.From, t.offsetEntry(n-1).offset+1)
	}
	return cut
}

// PositionForTimestamp returns the byte position in the data from which to scan for the first record at or after
// timestamp. A batch starts there, and all earlier records are older.
func (t *Tail) PositionForTimestamp(timestamp int64) int64 {
	return t.Position(t.olderThan(timestamp).offset)
}

// olderThan returns the last time index entry before timestamp, or else one below the object's offsets.
func (t *Tail) olderThan(timestamp int64) timeEntry {
	n := sort.Search(t.timeEntries(), func(i int) bool { return t.timeEntry(i).timestamp >= timestamp })
	if n == 0 {
		return timeEntry{timestamp: -1, offset: t.IndexBaseOffset - 1}
	}
	return t.timeEntry(n - 1)
}

// SkipTo serves record.Batches: it returns the byte position from which to scan for the first record at or after both
// timestamp and from, and an upper bound of the timestamps that the time index has skipped. Unless markers count, the
// position is the end of the data if the time bounds show that no record matches.
func (t *Tail) SkipTo(timestamp, from int64, markers bool) (position, skipped int64) {
	if !markers && t.TimeBounds.Min.Known && t.TimeBounds.Max < timestamp {
		return t.DataBytes, t.TimeBounds.Max
	}
	return max(t.PositionForTimestamp(timestamp), t.Position(from)), t.olderThan(timestamp).timestamp
}

// checkIndexes returns an error unless the index entries ascend and stay within the data and the offset range.
func (t *Tail) checkIndexes() error {
	last := offsetEntry{offset: t.IndexBaseOffset - 1, position: -1}
	for i := range t.offsetEntries() {
		entry := t.offsetEntry(i)
		if entry.offset <= last.offset || entry.position <= last.position || entry.position >= t.DataBytes ||
			entry.offset >= t.EndOffset {
			return corrupt(t.DataBytes, "invalid entry %d of the offset index (%d at %d)", i, entry.offset, entry.position)
		}
		last = entry
	}
	lastTime := timeEntry{timestamp: -1, offset: t.IndexBaseOffset - 1}
	for i := range t.timeEntries() {
		entry := t.timeEntry(i)
		if entry.timestamp <= lastTime.timestamp || entry.offset <= lastTime.offset || entry.offset >= t.EndOffset {
			return corrupt(t.DataBytes, "invalid entry %d of the time index (%d at %d)", i, entry.timestamp, entry.offset)
		}
		lastTime = entry
	}
	return nil
}

// CutIndexes adjusts a local segment's indexes for an upload that omits its first cut bytes, as when the log start
// offset is inside the segment. cut must be a batch boundary. fromRelative is the first kept batch's relative offset.
// Offsets stay relative to the segment's base offset, and positions become relative to the cut.
func CutIndexes(offsetIndex, timeIndex []byte, cut int64, fromRelative int32) (cutOffsetIndex, cutTimeIndex []byte) {
	for ; len(offsetIndex) >= offsetEntrySize; offsetIndex = offsetIndex[offsetEntrySize:] {
		position := int64(int32(binary.BigEndian.Uint32(offsetIndex[4:])))
		if position < cut {
			continue
		}
		cutOffsetIndex = append(cutOffsetIndex, offsetIndex[:4]...)
		cutOffsetIndex = binary.BigEndian.AppendUint32(cutOffsetIndex, uint32(position-cut))
	}
	for ; len(timeIndex) >= timeEntrySize; timeIndex = timeIndex[timeEntrySize:] {
		if int32(binary.BigEndian.Uint32(timeIndex[8:])) >= fromRelative {
			cutTimeIndex = append(cutTimeIndex, timeIndex[:timeEntrySize]...)
		}
	}
	return cutOffsetIndex, cutTimeIndex
}
