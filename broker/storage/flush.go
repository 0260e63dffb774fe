package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/vfs"
)

// The delays after which an append triggers a flush under FlushGroup and FlushSoon, unless one is requested earlier.
const (
	groupFlushDelay = 10 * time.Millisecond
	soonFlushDelay  = time.Second
)

// soonFlushBytes is the amount of unflushed data that triggers an early flush under FlushSoon. It is also the step of
// committer.writeBack, which explains why the disk's queue must stay short.
const soonFlushBytes = 4 << 20

// minIndexWrite is how many bytes of index entries the active segment accumulates before a flush writes them. The
// remainder is written when the segment is sealed or the log is closed. A crash loses nothing, because recovery scans
// the active segment anyway.
const minIndexWrite = 4 << 10

// RequestFlush schedules a flush of all appended records, and does not wait for it. Requests that arrive during a flush
// share the next one.
func (l *Log) RequestFlush() {
	if l.flushedOffset.Load() < l.endOffset.Load() {
		l.at.Load().request()
	}
}

// scheduleFlush schedules the flush that the flush policy and flush.ms require after an append. l.mu must be held.
func (l *Log) scheduleFlush() {
	l.unsaved.Store(true)
	policy := l.Policy()
	if policy == FlushGroup && l.unflushedBytes >= maxUnflushedBytes ||
		policy == FlushSoon && l.unflushedBytes >= soonFlushBytes {
		l.at.Load().request()
		return
	}
	if l.flushScheduled || policy == FlushOS && l.config.FlushMs == math.MaxInt64 {
		return
	}
	delay := time.Duration(min(l.config.FlushMs, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
	switch policy {
	case FlushGroup:
		delay = min(delay, groupFlushDelay)
	case FlushSoon:
		delay = min(delay, soonFlushDelay)
	}
	l.flushScheduled = true
	deadline := time.Now().Add(delay)
	if !l.generation.IsZero() && delay <= soonFlushDelay { // logs with the same deadline share a sync of the journal
		deadline = l.env.started.Add(deadline.Sub(l.env.started).Truncate(delay / 4))
	}
	l.at.Load().schedule(deadline)
}

// Flush makes all records durable that were appended before the call. A failed sync takes the whole log directory
// offline: the contents of the disk are then unknown, and a retry could falsely report success.
func (l *Log) Flush() error {
	if l.flushInRound() {
		return nil
	}
	return l.flushSegments()
}

// flushSegments is like Flush, but does not use the journal.
func (l *Log) flushSegments() error {
	l.flushing <- struct{}{}
	defer func() { <-l.flushing }()
	return l.flush()
}

// flush implements flushSegments. The caller must hold Log.flushing.
func (l *Log) flush() error {
	work, err := l.planFlush()
	if err != nil || !work.needed {
		return err
	}
	start := time.Now()
	if err := work.run(l); err != nil {
		err = fmt.Errorf("flush %s: %w", l.topicPartition, err)
		if vfs.Shortage(err) || vfs.Full(err) {
			return l.postpone(work, err)
		}
		return l.failSync(err)
	}
	l.env.metrics.flushSeconds.Observe(time.Since(start).Seconds())
	l.publishFlush(work.endOffset, work.segments...)
	return l.saveStates(work.states)
}

// failSync handles a failed sync. It takes the log directory offline, or only this log if its partition directory was
// removed.
func (l *Log) failSync(err error) error {
	if errors.Is(err, fs.ErrNotExist) && l.dir().isThere() {
		return l.fail(err)
	}
	return l.dir().fail(err)
}

// flushAgain is the delay before a flush is retried after a temporary failure.
const flushAgain = 100 * time.Millisecond

// errPostponed means that a flush has failed temporarily. The log stays online, and the flush will be retried.
var errPostponed = errors.New("out of resources")

// postpone reschedules a flush that has failed for lack of descriptors, memory or disk space. No sync has failed, so
// the durability of appended records is unchanged.
func (l *Log) postpone(work flushWork, reason error) error {
	l.env.postponed(reason)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.partitionDirUnsynced = l.partitionDirUnsynced || work.syncPartitionDir
	l.parentUnsynced = l.parentUnsynced || work.syncParent
	if work.epochFile != nil {
		l.epochsStale = min(l.epochsStale, work.epochStale)
	}
	l.flushScheduled = true
	l.at.Load().schedule(time.Now().Add(flushAgain))
	return storageError("flush later", fmt.Errorf("%w: %w", errPostponed, reason))
}

// flushWork is a snapshot of what one flush must write and sync.
type flushWork struct {
	needed           bool
	segments         []flushSegment // the segments that are not fully flushed, oldest first
	epochFile        []byte         // the new content of the leader epoch file; nil if the file need not be written
	epochStale       int64          // Log.epochsStale when the flush was planned
	syncPartitionDir bool
	syncParent       bool // sync the log directory too, for a new log
	endOffset        int64
	states           []pendingState
	paced            int64 // the last bytes of each segment that committer.writeBack writes before the sync
	pacedUntil       time.Time
}

type flushSegment struct {
	segment *segment
	file    vfs.File // nil if the segment's batches are already synced
	size    int64
	sealed  bool
	indexes memoryIndexes // snapshot of the indexes to write, if any
	writes  bool
}

func (l *Log) planFlush() (flushWork, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil {
		return flushWork{}, err
	}
	work := flushWork{endOffset: l.endOffset.Load(), states: slices.Clone(l.pendingStates)}
	work.syncPartitionDir, work.syncParent = l.partitionDirUnsynced, l.parentUnsynced
	work.needed = !l.closed && (work.endOffset > l.flushedOffset.Load() || l.epochsDue() || l.partitionDirUnsynced ||
		len(l.pendingStates) > 0 || l.closing && l.active().indexes.unwritten() > 0)
	if !work.needed {
		return work, nil
	}
	if l.generation.IsZero() && !l.closing && l.dir().journal.started.Load() {
		work.syncPartitionDir = true // to begin a generation
	}
	if l.epochsDue() {
		work.epochFile, work.epochStale = appendEpochFile(nil, l.epochsToWrite()), l.epochsStale
		l.epochsStale = epochsCurrent
	}
	for _, segment := range l.segments[l.unflushedFrom:] {
		work.segments = append(work.segments, flushSegment{
			segment: segment,
			file:    cmp.Or(segment.file, segment.journaled),
			size:    segment.state.Size,
			sealed:  segment.state.Sealed,
			indexes: *segment.indexes,
			writes: segment.state.Sealed || segment.indexes.unwritten() >= minIndexWrite ||
				l.closing && segment.indexes.unwritten() > 0,
		})
	}
	if l.Policy() == FlushSoon && l.unflushedBytes >= soonFlushBytes {
		work.paced, work.pacedUntil = l.unflushedBytes, l.unflushedSince.Add(maxPacedAge)
	}
	l.partitionDirUnsynced, l.parentUnsynced, l.flushScheduled = false, false, false
	l.unflushedMessages, l.unflushedBytes = 0, 0
	return work, nil
}

// epochsDue reports whether the epoch file must be written now, because it lacks epochs that recovery would not find in
// the active segment. l.mu must be held.
func (l *Log) epochsDue() bool {
	return l.epochsStale < l.active().baseOffset
}

func (x *memoryIndexes) unwritten() int {
	return len(x.offsets) - x.offsetsOnDisk + len(x.times) - x.timesOnDisk + len(x.aborted) - x.abortedOnDisk
}

// run performs the flush without holding mu. It syncs each segment's batches before the files that refer to them.
func (w *flushWork) run(l *Log) error {
	for _, part := range w.segments {
		if part.file != nil {
			if err := part.segment.writeAgain(part.file); err != nil {
				return err
			}
			from := max(part.size-w.paced, 0)
			if err := l.dir().committer.writeBack(part.file, from, part.size, w.pacedUntil); err != nil {
				return err
			}
			if err := part.file.SyncData(); err != nil {
				return err
			}
			part.segment.releaseJournaled()
		}
		if !part.writes {
			continue
		}
		if err := part.writeIndexes(l.env.fs); err != nil {
			return err
		}
		w.syncPartitionDir = w.syncPartitionDir || part.sealed
	}
	if err := w.syncEntries(l); err != nil {
		return err
	}
	return w.saveGaps(l)
}

// syncEntries writes the epoch file and syncs the directories. A sync of the partition directory starts a generation.
func (w *flushWork) syncEntries(l *Log) (err error) {
	generation := l.generation
	if w.syncPartitionDir {
		if generation, err = w.nextGeneration(l); err != nil {
			return err
		}
	}
	if w.epochFile != nil {
		if err := vfs.WriteFileAtomic(l.env.fs, l.partitionDir().file(epochFileName), w.epochFile); err != nil {
			return err
		}
	}
	if w.syncPartitionDir && w.epochFile == nil { // writing the epoch file also syncs the directory
		if err := l.env.fs.SyncDir(l.partitionDir().path()); err != nil {
			return err
		}
	}
	l.setGeneration(generation)
	if w.syncParent {
		return l.env.fs.SyncDir(l.partitionDir().parent)
	}
	return nil
}

func (p *flushSegment) writeIndexes(fsys vfs.FS) error {
	err := writeTail(fsys, p.segment.path(offsetIndexSuffix), p.indexes.offsets, p.indexes.offsetsOnDisk, p.sealed)
	if err != nil {
		return err
	}
	err = writeTail(fsys, p.segment.path(timeIndexSuffix), p.indexes.times, p.indexes.timesOnDisk, p.sealed)
	if err != nil || len(p.indexes.aborted) == 0 { // as in Kafka, an empty transaction index has no file
		return err
	}
	// Unlike the other indexes, the transaction index is not compared with the batches when it is used, so it must
	// never be torn.
	sync := p.sealed || p.indexes.abortedOnDisk < len(p.indexes.aborted)
	return writeTail(fsys, p.segment.path(txnIndexSuffix), p.indexes.aborted, p.indexes.abortedOnDisk, sync)
}

// writeTail writes the rest of data to a file that already holds its first onDisk bytes. If onDisk is 0 or the file is
// missing, it creates the file from scratch, replacing any that an earlier segment left behind.
func writeTail(fsys vfs.FS, name string, data []byte, onDisk int, sync bool) error {
	file, err := fsys.OpenReadWrite(name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && onDisk == 0 {
		if file != nil {
			_ = file.Close() // the file is recreated
		}
		onDisk = 0
		file, err = fsys.Create(name)
	}
	if err != nil {
		return err
	}
	if onDisk < len(data) {
		_, err = file.WriteAt(data[onDisk:], int64(onDisk))
	}
	if err == nil && sync {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}

// publishFlush publishes the flushed offset, and releases the files and in-memory indexes of flushed sealed segments.
func (l *Log) publishFlush(endOffset int64, parts ...flushSegment) {
	l.mu.Lock()
	for _, part := range parts {
		l.noteFlushed(part)
	}
	flushed := min(endOffset, l.endOffset.Load())
	l.flushedOffset.Store(max(flushed, l.flushedOffset.Load()))
	l.unsaved.Store(true)
	if !l.closed {
		l.releaseActiveFile()
	}
	l.mu.Unlock()
	l.reportFlushed(flushed)
}

func (l *Log) reportFlushed(flushedOffset int64) {
	if fn := l.onFlush.Load(); fn != nil {
		(*fn)(flushedOffset)
	}
}

// noteFlushed records how much of a segment and its indexes is on disk. For a sealed segment, it also releases the file
// and the in-memory indexes. l.mu must be held.
func (l *Log) noteFlushed(part flushSegment) {
	part.segment.flushedSize = part.size
	if part.writes && part.segment.indexes != nil {
		part.segment.indexes.offsetsOnDisk = len(part.indexes.offsets)
		part.segment.indexes.timesOnDisk = len(part.indexes.times)
		part.segment.indexes.abortedOnDisk = len(part.indexes.aborted)
	}
	if !part.sealed || part.segment.indexes == nil {
		return
	}
	part.segment.noteIndexes(part.segment)
	part.segment.indexes = nil
	if part.segment.file != nil {
		part.segment.file = nil
		l.env.files.release(&part.segment.data)
	}
	if l.unflushedFrom < len(l.segments)-1 && l.segments[l.unflushedFrom] == part.segment {
		l.unflushedFrom++
	}
}

// saveStates records the segments that were sealed before the flush in the state database.
func (l *Log) saveStates(states []pendingState) error {
	for _, pending := range states {
		if err := l.saveSealed(pending); err != nil {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pendingStates = l.pendingStates[len(states):]
	return nil
}

// saveSealed records a sealed segment in the state database. It saves the producer state at the segment's end first,
// so that a saved segment always has its producer checkpoint.
func (l *Log) saveSealed(pending pendingState) error {
	if pending.producers.Snapshot != nil {
		key := l.keys.at(producerKind, pending.producers.Offset)
		if err := l.env.store.Set(key, pending.producers.append(nil)); err != nil {
			return storageError(fmt.Sprintf("save the producer state of %s", l.topicPartition), err)
		}
	}
	l.awaitCheckpoint() // a running saveCheckpoint may still save the segment as active
	l.mu.Lock()
	state := pending.segment.saved()
	l.mu.Unlock()
	if err := l.env.store.Set(l.keys.at(segmentKind, pending.segment.baseOffset), state.append(nil)); err != nil {
		return storageError(fmt.Sprintf("save a segment of %s", l.topicPartition), err)
	}
	return nil
}
