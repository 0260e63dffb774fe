package storage

import (
	"slices"
)

// openSegment opens one segment, scanning it unless its saved state can be trusted. If the scan truncates the segment,
// bad describes the batch at which it did.
func (r *recovery) openSegment(file segmentFile, following []segmentFile) (bad *CorruptError, err error) {
	l, isLast := r.log, len(following) == 0
	s := l.newSegment(file.baseOffset)
	state, trusted := r.trust(file, isLast)
	resized := !trusted && !isLast && r.mayStayOnline(state) && state.NextBaseOffset <= following[0].baseOffset
	if (trusted || resized) && r.scanned == len(r.opened) {
		s.state, s.headers.unknown = state, state.Size > 0
		if saved := r.checks[s.baseOffset]; saved != nil && saved.Size == state.Size && saved.EndOffset == state.EndOffset {
			s.checked.Store(saved)
			s.headers = saved.Headers
		}
		if resized {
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

// withMissing inserts an empty placeholder for each uploaded segment whose file is missing in the middle of the log.
// Recovery then keeps the earlier segments, which stay until their remote copies are verified.
func (r *recovery) withMissing(files []segmentFile) []segmentFile {
	for i := 0; i+1 < len(files); i++ {
		state := r.states[files[i].baseOffset]
		next := state.NextBaseOffset
		if !r.isUploaded(state) {
			break
		}
		if missing := r.states[next]; next < files[i+1].baseOffset && missing.Size > 0 &&
			missing.NextBaseOffset <= files[i+1].baseOffset && r.isUploaded(missing) {
			files = slices.Insert(files, i+1, segmentFile{baseOffset: next})
		}
	}
	return files
}

// mayStayOnline reports whether the log stays online if this segment's file has the wrong size; the segment is then
// only marked as corrupt. That applies to sealed, flushed segments of a log that has remote segments, because an
// offline log could not serve those.
func (r *recovery) mayStayOnline(state segmentState) bool {
	return state.Sealed && state.NextBaseOffset <= r.saved.FlushedOffset && r.log.remoteEnd() > 0
}

// isUploaded reports whether the bucket has the records of a sealed segment, so that the log can serve without it.
func (r *recovery) isUploaded(state segmentState) bool {
	return state.Sealed && state.NextBaseOffset <= min(r.saved.FlushedOffset, r.log.remoteEnd())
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
