package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"runtime/debug"
	"sync/atomic"
	"syscall"

	"github.com/firnlog/firn/internal/vfs"
)

// indexMaps holds the read-only memory maps of a sealed segment's index files. They are created at the first lookup and
// kept in a bounded cache: by default Linux allows a process 65,530 maps, and touching one page of a map makes 64 KiB
// resident.
type indexMaps struct {
	offsets, times, aborted *vfs.Mapping
	crc                     uint32
	checkedAt               atomic.Int64 // the uptime at which the maps were last verified against crc
}

// Close unmaps the index files.
func (m *indexMaps) Close() error {
	return errors.Join(m.offsets.Close(), m.times.Close(), m.aborted.Close())
}

// segmentMaps is a segment that implements opener by mapping its index files.
type segmentMaps segment

// open maps the index files, and rebuilds them first if they do not match the segment.
func (s *segmentMaps) open() (*indexMaps, error) {
	segment := (*segment)(s)
	reason := errIndexMismatch
	if !segment.rebuildIndexes.Load() || segment.damage.Load() != nil { // a corrupt segment cannot be reindexed
		maps, err := segment.mapIndexes()
		if vfs.Shortage(err) && segment.env.relieve(err) { // the process may have reached its limit of memory maps
			maps, err = segment.mapIndexes()
		}
		if err == nil || vfs.Shortage(err) {
			return maps, err
		}
		if damage := segment.damage.Load(); damage != nil && !errors.Is(damage, syscall.EIO) {
			return nil, damage
		}
		reason = err
	}
	_, err, _ := segment.rebuilding.Do("", func() (any, error) { return nil, segment.remakeIndexes(reason) })
	if err != nil {
		if err == errSegmentRemoved {
			return nil, err
		}
		return nil, &rebuildError{err}
	}
	segment.rebuildIndexes.Store(false)
	return segment.mapIndexes()
}

func (s *segment) mapIndexes() (*indexMaps, error) {
	offsets, err := s.mapIndex(offsetIndexSuffix, int(s.offsetEntries.Load())*offsetEntrySize)
	if err != nil {
		return nil, err
	}
	times, err := s.mapIndex(timeIndexSuffix, int(s.timeEntries.Load())*timeEntrySize)
	if err != nil {
		return nil, errors.Join(err, offsets.Close())
	}
	maps := &indexMaps{offsets: offsets, times: times, aborted: &vfs.Mapping{}}
	if entries := s.abortedEntries.Load(); entries > 0 {
		if maps.aborted, err = s.mapIndex(txnIndexSuffix, int(entries)*txnEntrySize); err != nil {
			return nil, errors.Join(err, offsets.Close(), times.Close())
		}
	}
	if err := s.checkMaps(maps); err != nil {
		return nil, errors.Join(err, maps.Close())
	}
	return maps, nil
}

// mapIndex maps an index file, which must have exactly the expected size. firn never preallocates indexes, so a
// longer or shorter file is invalid.
func (s *segment) mapIndex(suffix string, size int) (*vfs.Mapping, error) {
	name := s.path(suffix)
	file, err := s.env.fs.Open(name)
	if size == 0 && errors.Is(err, fs.ErrNotExist) {
		return &vfs.Mapping{}, nil // an empty index may never have been written
	}
	if err != nil {
		return nil, err
	}
	var mapping *vfs.Mapping
	length, err := file.Size()
	switch {
	case err != nil:
	case length != int64(size):
		err = fmt.Errorf("%s has %d bytes, expected %d", name, length, size)
	default:
		mapping, err = vfs.Map(file, length)
	}
	if closeErr := file.Close(); err == nil && closeErr != nil {
		return nil, errors.Join(closeErr, mapping.Close())
	}
	return mapping, err
}

func (s *segment) checkMaps(maps *indexMaps) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer recoverFault(&err)
	relativeEnd := s.state.EndOffset - s.baseOffset
	if err := checkOffsetIndex(maps.offsets.Bytes(), relativeEnd, s.state.Size); err != nil {
		return fmt.Errorf("%s: %w", s.path(offsetIndexSuffix), err)
	}
	times := maps.times.Bytes()
	if err := checkTimeIndex(times, relativeEnd); err != nil {
		return fmt.Errorf("%s: %w", s.path(timeIndexSuffix), err)
	}
	if n := len(times) / timeEntrySize; n > 0 && timeEntryAt(times, n-1).timestamp != s.state.MaxTimestamp {
		return fmt.Errorf("%s: the last timestamp is not the segment's maximum timestamp", s.path(timeIndexSuffix))
	}
	if err := checkTransactionIndex(maps.aborted.Bytes(), s.baseOffset, s.state.EndOffset); err != nil {
		return fmt.Errorf("%s: %w", s.path(txnIndexSuffix), err)
	}
	maps.checkedAt.Store(int64(s.env.uptime()))
	maps.crc, err = indexCRC(maps.offsets.Bytes(), times, maps.aborted.Bytes())
	if saved := s.checked.Load(); err == nil && saved != nil && saved.IndexCRC != maps.crc {
		return fmt.Errorf("the indexes have checksum %08x, expected %08x", maps.crc, saved.IndexCRC)
	}
	return err
}

// remakeIndexes rebuilds the index files from the segment's batches.
func (s *segment) remakeIndexes(reason error) error {
	file, err := s.env.files.acquire(&s.data, s)
	if err != nil {
		return err
	}
	defer s.Release()
	rebuilt, err := s.scanAll(file)
	if err != nil {
		return err
	}
	if err := s.findAborted(rebuilt); err != nil {
		return err
	}
	rebuilt.seal(s.state.NextBaseOffset)
	if err := vfs.WriteFileAtomic(s.env.fs, s.path(offsetIndexSuffix), rebuilt.indexes.offsets); err != nil {
		return err
	}
	if err := vfs.WriteFileAtomic(s.env.fs, s.path(timeIndexSuffix), rebuilt.indexes.times); err != nil {
		return err
	}
	if aborted := rebuilt.indexes.aborted; len(aborted) > 0 {
		if err := vfs.WriteFileAtomic(s.env.fs, s.path(txnIndexSuffix), aborted); err != nil {
			return err
		}
	}
	s.offsetEntries.Store(rebuilt.offsetEntries.Load())
	s.timeEntries.Store(rebuilt.timeEntries.Load())
	s.abortedEntries.Store(rebuilt.abortedEntries.Load())
	s.noteIndexes(rebuilt)
	s.env.indexRebuilt(s, reason)
	return nil
}

// findAborted fills in the transaction index of rebuilt. It skips the scan if the segment is known to have no aborted
// transactions, which is the usual case.
func (s *segment) findAborted(rebuilt *segment) error {
	if s.abortedEntries.Load() == 0 {
		return nil
	}
	state, err := s.log.producersAt(s.baseOffset)
	if err != nil {
		return err
	}
	return s.reach().replayProducers(state, s.state.EndOffset, 0, rebuilt.noteAborted)
}

// scanAll scans a sealed segment and returns a copy with rebuilt indexes. The batches must end at the saved end
// offset.
func (s *segment) scanAll(file vfs.File) (*segment, error) {
	rebuilt := s.afresh()
	scan := s.env.bigScan()
	defer s.env.put(scan)
	scan.reset(file, 0, s.state.Size)
	order := s.order(s.state.Size, s.state.EndOffset)
	for {
		header, position, err := scan.next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
		if err := order.add(header, position); err != nil {
			return nil, scan.corrupt(position, err)
		}
		note := newNote(header)
		if err := scan.verify(header, position); err != nil {
			return nil, err
		}
		rebuilt.note(note)
	}
	if saved := s.checked.Load(); saved != nil && saved.Headers.total != rebuilt.headers.total {
		return nil, &CorruptError{File: s.path(logSuffix), Err: errHeaderSum}
	}
	return rebuilt, nil
}

// faultError is a fault while reading a memory-mapped index: the disk failed, or the file was truncated externally.
type faultError struct{ cause any }

// Error prints the fault.
func (e *faultError) Error() string {
	return fmt.Sprintf("failed to read a memory-mapped index: %v", e.cause)
}

// isBadIndex reports whether a lookup failed because an index file is wrong or unreadable, so that rebuilding it may
// help. If the disk itself has failed, the rebuild fails too.
func isBadIndex(err error) bool {
	_, fault := errors.AsType[*faultError](err)
	return fault || err == errIndexMismatch
}

// rebuildError is a failure to rebuild the indexes of a segment.
type rebuildError struct{ err error }

// Error prints the cause.
func (e *rebuildError) Error() string { return "rebuild the indexes: " + e.err.Error() }

// Unwrap returns the cause.
func (e *rebuildError) Unwrap() error { return e.err }

// checkAborted detects a memory-mapped transaction index whose file was truncated within its last page. The missing
// bytes then read as zeros instead of faulting, and aborted records would be served as committed.
func (v *segmentView) checkAborted() error {
	if n := len(v.aborted) / txnEntrySize; v.maps != nil && n > 0 && txnEntryAt(v.aborted, n-1).LastOffset == 0 {
		return errIndexMismatch
	}
	return nil
}

// recoverFault turns a memory fault into an error; any other panic propagates. Defer it after calling
// debug.SetPanicOnFault.
func recoverFault(err *error) {
	cause := recover()
	if cause == nil {
		return
	}
	if _, isFault := cause.(interface{ Addr() uintptr }); !isFault {
		panic(cause)
	}
	*err = &faultError{cause: cause}
}

// lookupOffset searches the segment's offset index. Like the other index lookups it runs under SetPanicOnFault, because
// the index may be memory-mapped.

func (v *segmentView) lookupOffset(offset int64) (entry offsetEntry, found bool, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer recoverFault(&err)
	entry, found = findOffset(v.offsets, offset-v.segment.baseOffset)
	return entry, found, nil
}

// lookupBefore returns the last offset index entry whose batch begins at or before position and contains only offsets
// below offset.
func (v *segmentView) lookupBefore(position, offset int64) (entry offsetEntry, found bool, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer recoverFault(&err)
	entry, found = findOffset(v.offsets, offset-1-v.segment.baseOffset)
	if !found {
		return entry, false, nil
	}
	byPosition, found := findPosition(v.offsets, position)
	if byPosition.position < entry.position {
		entry = byPosition
	}
	return entry, found, nil
}
