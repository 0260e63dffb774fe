package storage

import (
	"fmt"
	"io/fs"
	"slices"

	"github.com/firnlog/firn/broker/record"
)

// openSegment opens one segment, scanning it unless its saved state can be trusted. If the scan truncates the segment,
// bad describes the batch at which it did.
func (r *recovery) openSegment(file segmentFile, following []segmentFile) (bad *CorruptError, err error) {
	l, isLast := r.log, len(following) == 0
	s := l.newSegment(file.baseOffset)
	state, trusted := r.trust(file, isLast)
	damaged := !trusted && !isLast && r.mayStayOnline(state) && state.NextBaseOffset <= following[0].baseOffset &&
		!r.isOtherCopy(s, file, state)
	if (trusted || damaged) && r.scanned == len(r.opened) {
		s.state, s.headers.unknown = state, state.Size > 0
		if saved := r.checks[s.baseOffset]; saved != nil && saved.Size == state.Size && saved.EndOffset == state.EndOffset {
			s.checked.Store(saved)
			s.headers = saved.Headers
		}
		if file.missing {
			l.noteDamage(s, fmt.Errorf("%s: %w", s.path(logSuffix), fs.ErrNotExist))
		} else if damaged {
			l.noteDamage(s, s.checkSize(file.size))
		}
		s.offsetEntries.Store(state.OffsetEntries)
		s.timeEntries.Store(state.TimeEntries)
		s.abortedEntries.Store(state.AbortedEntries)
		r.opened, r.scanned = append(r.opened, s), r.scanned+1
		r.end = state.EndOffset
		if isLast {
			return nil, r.openActive(s)
		}
		return nil, nil
	}
	if file.missing {
		return nil, &MissingError{PartitionDir: l.partitionDir().path(), Start: s.baseOffset, EndOffset: state.EndOffset}
	}
	r.opened = append(r.opened, s)
	return r.scanSegment(s, file.size, following)
}

// trust returns a segment's saved state, and reports whether it can be used without a scan.
func (r *recovery) trust(file segmentFile, isLast bool) (segmentState, bool) {
	if r.clean && isLast && file.size == 0 {
		return emptyState(file.baseOffset), true
	}
	state, known := r.states[file.baseOffset]
	flushed := state.Sealed && state.EndOffset <= r.saved.FlushedOffset && !isLast
	return state, known && state.Size == file.size && (r.clean && (isLast || state.Sealed) || flushed)
}

// withMissing inserts an entry for each sealed, flushed segment whose file is missing before the last file. It leaves
// out the oldest segments if their records are deleted or uploaded.
func (r *recovery) withMissing(files []segmentFile) []segmentFile {
	if len(files) == 0 {
		return nil
	}
	next, needed := r.saved.LocalStart, max(r.saved.LogStartOffset, r.log.remoteEnd())
	for r.isMissing(next, files[0]) && r.states[next].NextBaseOffset <= needed {
		next = r.states[next].NextBaseOffset
	}
	for i := 0; i < len(files); i++ {
		if r.isMissing(next, files[i]) {
			files = slices.Insert(files, i, segmentFile{baseOffset: next, missing: true})
		}
		state := r.states[files[i].baseOffset]
		if !r.mayStayOnline(state) {
			break
		}
		next = state.NextBaseOffset
	}
	return files
}

// isMissing reports whether the saved state has a sealed, flushed segment at baseOffset that precedes a file.
func (r *recovery) isMissing(baseOffset int64, before segmentFile) bool {
	state := r.states[baseOffset]
	return r.mayStayOnline(state) && baseOffset < state.NextBaseOffset && state.NextBaseOffset <= before.baseOffset
}

// mayStayOnline reports whether the log stays online if this segment's file is missing or has the wrong size; the
// segment is then only marked as damaged. That applies to sealed, flushed segments, because the rest of the log needs
// only their saved state.
func (r *recovery) mayStayOnline(state segmentState) bool {
	return state.Sealed && state.NextBaseOffset <= r.saved.FlushedOffset
}

// isOtherCopy reports whether a file of an unexpected size has whole batches up to the segment's end, as when an
// operator has put back a copy from before a compaction. Such a file is scanned, unless the log has remote segments.
func (r *recovery) isOtherCopy(s *segment, file segmentFile, state segmentState) bool {
	if file.missing || r.log.remoteEnd() > 0 {
		return false
	}
	end := s.baseOffset
	err := reach{segment: s, size: file.size}.walk(end, func(_ *batchScan, header record.Batch, _ *record.EndMarker) {
		end = header.NextOffset()
	})
	return err == nil && end >= state.EndOffset
}

// openActive makes the last segment writable if recovery has not scanned it. It loads the indexes into memory, or
// rebuilds them if they are invalid. The log file normally stays closed until the first append.
func (r *recovery) openActive(s *segment) error {
	s.writable.Store(true)
	s.state.Sealed = false
	s.entrySum = int64(s.indexInterval) // the distance to the last index entry is unknown, so index the second new batch
	if s.offsetEntries.Load() == 0 && s.timeEntries.Load() == 0 && s.abortedEntries.Load() == 0 {
		s.indexes = &memoryIndexes{}
		return nil
	}
	indexes, reason := s.readIndexes()
	if reason == nil {
		s.indexes = indexes
		return nil
	}
	file, err := r.log.openBlocking(s)
	if err != nil {
		return err
	}
	rebuilt, err := s.scanAll(file)
	if err != nil {
		return err
	}
	s.indexes = rebuilt.indexes
	r.unindexedFrom = min(r.unindexedFrom, s.baseOffset)
	r.log.env.indexRebuilt(s, reason)
	return nil
}

// readIndexes loads the index files of a segment that will be written to.
func (s *segment) readIndexes() (*memoryIndexes, error) {
	maps, err := s.mapIndexes()
	if err != nil {
		return nil, err
	}
	indexes := &memoryIndexes{
		offsets: slices.Clone(maps.offsets.Bytes()),
		times:   slices.Clone(maps.times.Bytes()),
		aborted: slices.Clone(maps.aborted.Bytes()),
	}
	indexes.offsetsOnDisk, indexes.timesOnDisk = len(indexes.offsets), len(indexes.times)
	indexes.abortedOnDisk = len(indexes.aborted)
	return indexes, maps.Close()
}
