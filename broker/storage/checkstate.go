package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/firnlog/firn/broker/record"
)

// checkState holds a segment's checksums, as saved in the state database. Kafka's index files have no checksum, and a
// wrong entry would skip records in a search by time, or serve aborted records as committed ones.
//
// An outdated checkState costs at most a rebuild of the indexes.
type checkState struct {
	Size, EndOffset int64 // the segment's size and end offset when the checksums were computed
	// When the checksums were last computed or verified, in Unix ms; foundCorrupt for a corrupt segment.
	CheckedAt int64
	IndexCRC  uint32
	Headers   headerSums
}

const (
	checkStateSize = 1 + 3*8 + 2*4 + 1 // the encoded size, excluding Headers.marks
	headerMarkSize = 8
	foundCorrupt   = -1
)

func (c *checkState) append(dst []byte) []byte {
	dst = append(dst, storeVersion)
	for _, field := range []int64{c.Size, c.EndOffset, c.CheckedAt} {
		dst = binary.BigEndian.AppendUint64(dst, uint64(field))
	}
	dst = append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(dst, c.IndexCRC), c.Headers.total), 0)
	if c.Headers.gaps {
		dst[len(dst)-1] = 1
	}
	for _, mark := range c.Headers.marks {
		dst = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(dst, uint32(mark.position)), mark.sum)
	}
	return dst
}

// parseCheckState decodes a checkState. It returns nil for an unknown version or size; the next scrub then saves a new
// state.
func parseCheckState(data []byte) *checkState {
	if len(data) < checkStateSize || (len(data)-checkStateSize)%headerMarkSize != 0 || data[0] != storeVersion {
		return nil
	}
	field := func(i int) int64 { return int64(binary.BigEndian.Uint64(data[1+8*i:])) }
	c := &checkState{
		Size: field(0), EndOffset: field(1), CheckedAt: field(2), IndexCRC: binary.BigEndian.Uint32(data[25:]),
		Headers: headerSums{total: binary.BigEndian.Uint32(data[29:]), gaps: data[33] == 1},
	}
	for mark := range slices.Chunk(data[checkStateSize:], headerMarkSize) {
		c.Headers.marks = append(c.Headers.marks,
			headerMark{position: int32(binary.BigEndian.Uint32(mark)), sum: binary.BigEndian.Uint32(mark[4:])})
	}
	return c
}

// indexCRC returns the checksum of a segment's indexes. They may be memory-mapped, so it returns a memory fault as an
// error.
func indexCRC(offsets, times, aborted []byte) (crc uint32, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer recoverFault(&err)
	return record.UpdateCRC(record.UpdateCRC(record.UpdateCRC(0, offsets), times), aborted), nil
}

// noteIndexes records the checksums of the indexes that were written to the files of s. The argument is the segment
// that holds those indexes in memory: s itself, or a reindexed copy. It does nothing if the header checksums are
// unknown.
func (s *segment) noteIndexes(of *segment) {
	if !of.headers.unknown {
		// Cannot fail, because these indexes are not memory-mapped.
		crc, _ := indexCRC(of.indexes.offsets, of.indexes.times, of.indexes.aborted)
		s.noteChecked(crc, of.headers)
	}
}

// noteChecked records the segment's checksums and the time of the check. Log.mu must be held unless the segment is
// sealed.
func (s *segment) noteChecked(indexCRC uint32, headers headerSums) {
	s.setCheckState(checkState{
		Size: s.state.Size, EndOffset: s.state.EndOffset, CheckedAt: s.log.NowMs(), IndexCRC: indexCRC, Headers: headers,
	})
}

// setCheckState sets the segment's checkState, and marks it for saveCheckStates to write to the state database.
func (s *segment) setCheckState(state checkState) {
	if s.damage.Load() != nil {
		state.CheckedAt = foundCorrupt
	}
	s.checked.Store(&state)
	s.checkUnsaved.Store(true)
	s.log.checksUnsaved.Store(true)
	s.log.unsaved.Store(true)
}

// saveCheckStates writes each changed checkState to the state database. The caller must hold Log.saving.
func (l *Log) saveCheckStates() error {
	if !l.checksUnsaved.Swap(false) {
		return nil
	}
	for _, s := range l.currentSegments() {
		if !s.checkUnsaved.Swap(false) {
			continue
		}
		if err := l.env.store.Set(l.keys.at(checkKind, s.baseOffset), s.checked.Load().append(nil)); err != nil {
			return fmt.Errorf("save a segment of %s: %w", l.topicPartition, err)
		}
		l.env.unsynced.Store(true)
	}
	return nil
}

// openIndexes takes a reference on the segment's mapped indexes, unless the view has them in memory.
func (v *segmentView) openIndexes() error {
	if v.maps == nil {
		return nil
	}
	v.maps = v.segment.maps.Load() // another reader may have had the indexes rebuilt
	maps, err := v.segment.env.maps.acquire(v.maps, (*segmentMaps)(v.segment))
	if err != nil {
		return err
	}
	v.offsets, v.times, v.aborted = maps.offsets.Bytes(), maps.times.Bytes(), maps.aborted.Bytes()
	if err = v.checkIndexes(maps); err != nil {
		v.releaseIndexes()
	}
	return err
}

// checkIndexes compares mapped indexes with their checksum, at most once per ManagerOptions.TrustWindow.
func (v *segmentView) checkIndexes(maps *indexMaps) error {
	env := v.segment.env
	now := int64(env.uptime())
	if now-maps.checkedAt.Load() < int64(env.trustWindow) {
		return nil
	}
	if crc, err := indexCRC(v.offsets, v.times, v.aborted); err != nil || crc != maps.crc {
		return errIndexMismatch
	}
	maps.checkedAt.Store(now)
	return nil
}

// mismatch returns the error for a batch at position that contradicts the offset index. It is a *CorruptError for the
// batch if the index is known to be intact, and otherwise errIndexMismatch.
func (v *segmentView) mismatch(position int64) error {
	if v.headers.unknown {
		return errIndexMismatch
	}
	if v.maps != nil {
		crc, err := indexCRC(v.offsets, v.times, v.aborted)
		if saved := v.segment.checked.Load(); err != nil || saved == nil || saved.IndexCRC != crc {
			return errIndexMismatch
		}
	}
	return &CorruptError{File: v.file.Name(), Position: position, Err: errors.New("the batch does not match the index")}
}
