package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

const (
	// copyStep is the number of bytes copied at a time when a log moves. It is small enough for a rate limit of a few MB/s
	// to be met in every second.
	copyStep = 256 << 10
	// closeEnough is how many bytes a copy may lag when the log switches to it: about a millisecond of copying.
	closeEnough = 1 << 20
)

// future is a file-by-file copy of a log that is moving to another log directory, like Kafka's future replica. A
// segment only grows while it is part of the log: truncation and compaction put a new *segment in its place. Copied
// bytes therefore stay valid while the original segment is part of the log, and the log need not know about the copy. A
// future is not safe for concurrent use.
type future struct {
	log      *Log
	dir      *directory
	progress *move

	partitionDir *partitionDir // the copy's directory; nil before it is created, and after the log has switched to it
	copies       map[*segment]*segmentCopy
	buffer       []byte
	named        bool  // the metadata assigns the replica to dir
	unpaid       int64 // bytes copied without throttling while the log switched to the copy
	fault        error // the last error from dir
}

// segmentCopy is the state of one segment's copy.
type segmentCopy struct {
	// file stays open until the segment and its indexes are copied and synced, because writeback errors are only
	// reported on open descriptors.
	file   vfs.File
	size   int64
	behind int64 // bytes for which writeback has been started
}

// extent is a snapshot of a segment's size and end offset.
type extent struct {
	segment   *segment
	size      int64
	endOffset int64
	final     bool // the segment is sealed and flushed, and its indexes are on disk
}

// extents returns a snapshot of each segment, oldest first. The caller must hold mu.
func (l *Log) extents() []extent {
	extents := make([]extent, len(l.segments))
	for i, s := range l.segments {
		extents[i] = extent{segment: s, size: s.state.Size, endOffset: s.state.EndOffset, final: s.indexes == nil}
	}
	return extents
}

// check returns an error if the move cannot continue.
func (f *future) check() error {
	if f.log.retired.Load() {
		return fmt.Errorf("%s is closed: %w", f.log.topicPartition, kafka.KafkaStorageError)
	}
	return errors.Join(f.log.Err(), f.dir.err())
}

// recordFault records and returns an error from the destination log directory. Manager.discard handles the error later,
// because the DirectoryFailed callback may use the log, which is locked while it switches to the copy.
func (f *future) recordFault(err error) error {
	if err != nil {
		f.fault = err
	}
	return err
}

// look returns the log's segments and the number of bytes that remain to be copied.
func (f *future) look() (extents []extent, lacking int64) {
	f.log.mu.Lock()
	extents = f.log.extents()
	f.log.mu.Unlock()
	for _, e := range extents {
		lacking += e.size
		if c := f.copies[e.segment]; c != nil {
			lacking -= c.size
		}
	}
	return extents, lacking
}

// catchUp copies as background work until the copy lags by at most closeEnough. pay blocks to enforce the rate limit.
func (f *future) catchUp(pay func(bytes int64) error) error {
	if err := f.begin(); err != nil {
		return err
	}
	extents, _ := f.look()
	for lacking := int64(closeEnough + 1); lacking > closeEnough; extents, lacking = f.look() {
		if err := f.follow(extents, pay); err != nil {
			return err
		}
	}
	return nil
}

// begin creates the copy's directory if it does not exist yet.
func (f *future) begin() error {
	if err := f.check(); err != nil || f.partitionDir != nil {
		return err
	}
	l := f.log
	if err := f.dir.roomForCopy(l); err != nil {
		return err
	}
	f.partitionDir = newPartitionDir(f.dir.path, asideName(l.topicPartition, kafka.NewUUID(), futureDirSuffix))
	f.copies, f.buffer = map[*segment]*segmentCopy{}, make([]byte, copyStep)
	if err := l.env.fs.MkdirAll(f.partitionDir.path()); err != nil {
		return f.recordFault(err)
	}
	return f.recordFault(writePartitionMetadata(l.env.fs, f.partitionDir.path(), l.id))
}

// follow updates the copy to match extents. If pay is nil it copies without throttling, because clients may be
// waiting.
func (f *future) follow(extents []extent, pay func(bytes int64) error) error {
	if err := f.dropAllBut(extents); err != nil {
		return err
	}
	for _, e := range extents {
		err := f.copySegment(e, pay)
		// Ignore a segment that was removed meanwhile; the next call copies any replacement.
		if err != nil && (pay == nil || !f.log.hasDropped(e.segment)) {
			return err
		}
	}
	return f.check()
}

// hasDropped reports whether a segment is no longer part of the log.
func (l *Log) hasDropped(s *segment) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := l.segmentIndex(s.baseOffset)
	return at < 0 || l.segments[at] != s
}

// dropAllBut removes the copies of segments that are not in extents: those deleted, truncated or compacted since.
func (f *future) dropAllBut(extents []extent) error {
	kept := make(map[*segment]bool, len(extents))
	for _, e := range extents {
		kept[e.segment] = true
	}
	for s, c := range f.copies {
		if kept[s] {
			continue
		}
		c.close()
		for _, suffix := range segmentSuffixes {
			if err := f.log.removeFile(segmentPath(f.partitionDir.path(), s.baseOffset, suffix)); err != nil {
				return f.recordFault(err)
			}
		}
		delete(f.copies, s)
		f.progress.size.Add(-c.size)
	}
	return nil
}

// close closes the copy's file, which must be synced or no longer needed.
func (c *segmentCopy) close() {
	if c.file != nil {
		_ = c.file.Close() // no needed data can be lost
		c.file = nil
	}
}

func (f *future) copySegment(e extent, pay func(bytes int64) error) error {
	s, c := e.segment, f.copies[e.segment]
	if c == nil {
		file, err := f.log.env.direct.Create(segmentPath(f.partitionDir.path(), s.baseOffset, logSuffix))
		if err != nil {
			return f.recordFault(err)
		}
		c = &segmentCopy{file: file}
		f.copies[s] = c
	}
	for c.size < e.size {
		if err := f.step(s, c, f.buffer[:min(e.size-c.size, copyStep)], pay); err != nil {
			return err
		}
		share := float64(c.size) / float64(e.size)
		f.progress.endOffset.Store(s.baseOffset + int64(share*float64(e.endOffset-s.baseOffset)))
	}
	if !e.final || c.file == nil {
		return nil
	}
	for _, suffix := range segmentSuffixes[1:] {
		if err := f.copyFile(s.path(suffix), segmentPath(f.partitionDir.path(), s.baseOffset, suffix)); err != nil {
			return err
		}
	}
	defer c.close()
	return f.synced(c.file.SyncData())
}

// step copies the next len(part) bytes of a segment, with part as the buffer. If pay is not nil, it throttles the copy.
func (f *future) step(s *segment, c *segmentCopy, part []byte, pay func(bytes int64) error) error {
	env, size := f.log.env, int64(len(part))
	if pay == nil {
		f.unpaid += size
	} else if err := errors.Join(pay(size), f.check()); err != nil {
		return err
	}
	if env.reserve > 0 { // ignore the metadata directory's reserve: the move may free space there
		if err := f.dir.space.take(env, size, f.log.NowMs()); err != nil {
			return err
		}
	}
	from, err := env.files.acquire(&s.data, s)
	if err != nil {
		return err
	}
	defer s.Release()
	to := c.file
	if pay != nil {
		from, to = env.heavy.File(from), env.heavy.File(to)
	}
	if n, err := from.ReadAt(part, c.size); n < len(part) {
		return fmt.Errorf("read %s at %d: %w", from.Name(), c.size, noEOF(err))
	}
	if n, err := to.WriteAt(part, c.size); err != nil || n < len(part) {
		return f.recordFault(cmp.Or(err, io.ErrShortWrite))
	}
	c.size += size
	f.progress.size.Add(size)
	if pay != nil && c.size-c.behind >= writeBehind {
		vfs.WriteBehind(c.file, c.behind, c.size-c.behind)
		c.behind = c.size
	}
	return nil
}

// copyFile copies a small file and syncs the copy. If the source does not exist, it removes the destination.
func (f *future) copyFile(from, to string) error {
	data, err := vfs.ReadFile(f.log.env.fs, from)
	if errors.Is(err, fs.ErrNotExist) {
		return f.recordFault(f.log.removeFile(to))
	}
	if err != nil {
		return err
	}
	return f.recordFault(writeTail(f.log.env.fs, to, data, 0, true))
}

// sync makes the data copied so far durable.
func (f *future) sync() error {
	for _, c := range f.copies {
		if c.file != nil {
			if err := f.synced(c.file.SyncData()); err != nil {
				return err
			}
		}
	}
	return f.recordFault(f.log.env.fs.SyncDir(f.partitionDir.path()))
}

// synced handles the result of a sync. As with a log, a failure takes the log directory offline.
func (f *future) synced(err error) error {
	if err != nil {
		return f.dir.fail(fmt.Errorf("sync the copy of %s: %w", f.log.topicPartition, err))
	}
	return nil
}

// discard closes a future, and schedules its directory for removal unless the log has switched to it.
func (m *Manager) discard(f *future) {
	for _, c := range f.copies {
		c.close()
	}
	_ = f.dir.failIfDiskError(f.fault) // reported by dir.err
	if f.partitionDir == nil {
		return
	}
	// Give the directory the suffix of a deleted log, so that a restart also removes it.
	if m.moveToDeleted(f.dir.path, f.partitionDir, f.log.topicPartition, 0) != nil {
		m.removeLater(f.partitionDir.path(), 0)
	}
}
