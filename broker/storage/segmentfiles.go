package storage

import (
	"errors"
	"io/fs"

	"github.com/firnlog/firn/internal/vfs"
)

// openForWriting opens a segment's file, if it is not open, and keeps it open until all of it is flushed: writeback
// errors are only reported on open descriptors. It needs mu if the log is in service.
func (l *Log) openForWriting(s *segment) (vfs.File, error) { return l.openForWritingBy(s, s) }

// openBlocking is like openForWriting, but waits for a file descriptor. It is for work in progress that must not fail.
func (l *Log) openBlocking(s *segment) (vfs.File, error) {
	return l.openForWritingBy(s, (*blockingOpener)(s))
}

func (l *Log) openForWritingBy(s *segment, from opener[vfs.File]) (vfs.File, error) {
	if s.file != nil {
		return s.file, nil
	}
	s.writable.Store(true) // set before the first open, so the cached file is never read-only
	file, err := l.env.files.acquire(&s.data, from)
	if err == nil {
		s.file = file
	}
	return file, err
}

// releaseActiveFile hands the active segment's file back to the file cache if it has no unflushed data. The cache may
// then close it, so that idle partitions do not each need a descriptor. The caller must hold mu if the log is in
// service.
func (l *Log) releaseActiveFile() {
	active := l.active()
	if active.file != nil && l.flushedOffset.Load() >= l.endOffset.Load() {
		active.file = nil
		l.env.files.release(&active.data)
	}
}

// dropSegment closes a segment that is no longer part of the log, as soon as its last reader is done. It needs mu if
// the log is in service.
func (l *Log) dropSegment(s *segment) {
	l.env.files.remove(&s.data)
	l.env.maps.remove(s.maps.Load())
	if s.file != nil {
		s.file = nil
		l.env.files.release(&s.data)
	}
}

// removeFiles unlinks the files of a dropped segment. It only logs failures: the log's new bounds are already
// published, so the next startup removes the files.
func (l *Log) removeFiles(baseOffset int64) {
	for _, suffix := range segmentSuffixes {
		name := segmentPath(l.partitionDir().path(), baseOffset, suffix)
		if err := l.env.fs.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			l.env.logger.Error("failed to remove segment file", "file", name, "err", err)
		}
	}
}

// removeFromTail unlinks the log file of a segment that was cut off the end of the log. The log must not stay online if
// that fails, because the next startup could load the file as a continuation of the log.
func (l *Log) removeFromTail(baseOffset int64) error {
	return l.removeFile(segmentPath(l.partitionDir().path(), baseOffset, logSuffix))
}

// evict drops segments from the page cache before their files are deleted. It is called without mu.
func (l *Log) evict(going ...*segment) {
	for _, s := range going {
		l.env.heavy.Evict(l.env.direct, s.path(logSuffix))
	}
}
