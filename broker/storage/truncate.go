package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"runtime/debug"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/vfs"
)

// TruncateAs truncates a follower's log to the offset at which it diverges from the leader's. A batch that contains the
// offset is removed entirely. If there is anything to remove, it fails unless the log is a follower in the given leader
// epoch.
func (l *Log) TruncateAs(epoch kafka.LeaderEpoch, offset int64) error {
	allowed := func() error { return l.checkFollowing(epoch) }
	var unreadable error
	defer func() { // runs after the locks are released
		if view, err := l.viewAt(offset); err == nil && isCorrupt(unreadable) {
			_ = l.readError(view.segment, unreadable) // marks the log for replacement, which unblocks the follower
		}
	}()
	defer l.holdSegments()()
	l.flushing <- struct{}{}
	defer func() { <-l.flushing }()
	if err := l.Err(); err != nil {
		return err
	}
	if offset >= l.endOffset.Load() {
		return nil
	}
	if offset < l.localStart.Load() {
		return l.startAt(offset, allowed)
	}
	t, err := l.planTruncate(offset)
	unreadable = err
	if err != nil {
		return storageError(fmt.Sprintf("truncate %s to %d", l.topicPartition, offset), err)
	}
	if t.endOffset < l.logStart.Load() { // the batch that contains the log start offset is removed too
		return l.startAt(offset, allowed)
	}
	return l.cutTo(t, allowed)
}

// StartAs deletes all local segments and restarts the log at an offset, such as the leader's log start offset or the
// remote end offset. It fails if epoch is not the current leader epoch.
func (l *Log) StartAs(epoch kafka.LeaderEpoch, offset int64) error {
	return l.startAnew(offset, func() error { return l.checkEpoch(epoch) })
}

func (l *Log) startAnew(offset int64, allowed func() error) error {
	defer l.holdSegments()()
	l.flushing <- struct{}{}
	defer func() { <-l.flushing }()
	if err := l.Err(); err != nil {
		return err
	}
	return l.startAt(offset, allowed)
}

// startAt deletes all local segments and restarts the log at offset, unless allowed returns an error. The caller must
// hold Log.flushing.
func (l *Log) startAt(offset int64, allowed func() error) error {
	return l.cutTo(&truncation{
		endOffset: offset, fresh: true, producers: newProducerState(offset, &l.env.expireMs),
	}, allowed)
}

// truncation describes the log that remains after a truncation.
type truncation struct {
	endOffset int64
	fresh     bool // nothing is left: one empty segment begins at endOffset
	kept      int  // number of leading segments that stay unchanged; 0 if fresh
	last      *segment
	producers *producerState
}

// planTruncate reads the segment that contains offset to compute what remains of the log.
func (l *Log) planTruncate(offset int64) (_ *truncation, err error) {
	l.mu.Lock()
	at := l.segmentIndex(offset)
	view := l.viewOf(at)
	l.mu.Unlock()

	defer func() {
		if isBadIndex(err) {
			view.segment.dropMaps(view.maps) // the follower's retry rebuilds the indexes
		}
	}()
	if err := view.withIndexes(view.acquire); err != nil {
		return nil, err
	}
	defer view.release()
	scan := l.env.scan()
	place, err := view.seek(scan, offset)
	searched := scan.start
	l.env.put(scan)
	size := view.size
	switch {
	case err == nil:
		size = place.position
	case err != io.EOF:
		return nil, err
	}
	// Check for corruption first, because the new indexes and log end offset come from the batch headers. This is the
	// last chance to compare the last remaining batch with its successor.
	if err := view.checkUntrusted(min(searched, size), size, checkMode{}); err != nil {
		return nil, err
	}
	t := &truncation{kept: at}
	if t.last, err = view.segment.prefix(view.file, size); err != nil {
		return nil, err
	}
	// Use the end of the last remaining batch. offset may be in a compaction gap, which the next startup would report
	// as missing records.
	t.endOffset = t.last.state.EndOffset
	l.mu.Lock()
	t.last.state.FirstAppendedAt = view.segment.state.FirstAppendedAt
	t.last.state.LastAppendedAt = view.segment.state.LastAppendedAt
	l.mu.Unlock()
	if err := view.keepAborted(t.last, t.endOffset); err != nil {
		return nil, err
	}
	t.producers, err = l.producersAt(t.endOffset)
	return t, err
}

// keepAborted copies the aborted transactions whose markers are below endOffset to the truncated segment.
func (v *segmentView) keepAborted(left *segment, endOffset int64) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer recoverFault(&err)
	left.indexes.aborted = slices.Clone(v.aborted[:findAborted(v.aborted, endOffset)*txnEntrySize])
	return v.checkAborted()
}

// prefix returns the segment as it will be after its file is truncated to size.
func (s *segment) prefix(file vfs.File, size int64) (*segment, error) {
	cut := s.afresh()
	cut.doubtfulFrom, cut.doubtfulTo = s.doubtfulFrom, min(s.doubtfulTo, size)
	scan := s.env.bigScan()
	defer s.env.put(scan)
	scan.reset(file, 0, size)
	for {
		header, _, err := scan.next()
		if err == io.EOF {
			cut.findMaxTimestampOffset(file)
			return cut, nil
		}
		if err != nil {
			return nil, err
		}
		cut.note(newNote(header))
	}
}

// cutTo performs a truncation, and blocks leadership changes meanwhile. It first updates the state database durably.
// Otherwise the next startup could report the truncated offsets as lost, or apply their producer state to the records
// that replace them.
func (l *Log) cutTo(t *truncation, allowed func() error) error {
	l.leadershipLock <- struct{}{}
	defer func() { <-l.leadershipLock }()
	l.mu.Lock()
	err := allowed()
	if l.closed { // its files and its state may be gone, or belong to the partition's next log
		err = fmt.Errorf("truncate %s: the log is closed: %w", l.topicPartition, kafka.KafkaStorageError)
	}
	l.truncating = err == nil
	l.mu.Unlock()
	if err != nil {
		return err
	}
	defer l.endCut()
	if err := l.endGeneration(); err != nil {
		return err
	}
	if err := l.prepareFile(t); err != nil {
		return storageError(fmt.Sprintf("truncate %s", l.topicPartition), err)
	}
	l.lowerOffsets(t)
	if err := l.saveCheckpoint(); err != nil {
		return l.fail(err)
	}
	err = l.forgetProducersAbove(t.endOffset)
	if err == nil {
		err = l.lowerCleaned(t.endOffset)
	}
	if err := errors.Join(err, l.env.syncStore()); err != nil {
		return l.fail(err)
	}
	dropped, err := l.swapTail(t)
	if err != nil {
		return l.fail(err) // the files may no longer match the log's state
	}
	if err := l.removeTransactionIndex(t.last); err != nil {
		return l.fail(err)
	}
	if err := l.env.fs.SyncDir(l.partitionDir().path()); err != nil { // make the new file durable before removing old ones
		return l.failSync(err)
	}
	for _, s := range slices.Backward(dropped) {
		if s.baseOffset >= t.endOffset {
			err = l.removeFromTail(s.baseOffset)
		}
		if err == nil {
			err = l.forget(s.baseOffset)
		}
		if err != nil {
			return l.fail(err) // the remaining files could later look like a continuation of the log
		}
	}
	if err := l.saveReopened(t.last); err != nil {
		return l.fail(err)
	}
	return l.flush()
}

// saveReopened replaces the saved state of a segment that has become the active one again. If its sealed state stayed,
// recovery would trust that state for other records as soon as the flushed offset had passed the former end.
func (l *Log) saveReopened(s *segment) error {
	l.mu.Lock()
	state := s.saved()
	l.mu.Unlock()
	state.Sealed = false // if it has already rolled again, only a flush may say so
	key := l.keys.at(segmentKind, s.baseOffset)
	err := l.env.store.Delete(l.keys.at(checkKind, s.baseOffset))
	if state.Size == 0 {
		err = errors.Join(err, l.env.store.Delete(key))
	} else {
		err = errors.Join(err, l.env.store.Set(key, state.append(nil)))
	}
	if err != nil {
		return fmt.Errorf("save a segment of %s: %w", l.topicPartition, err)
	}
	return nil
}

func (l *Log) endCut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.truncating = false
	if l.needsRemoteState.Load() {
		retry.Wake(l.env.recall)
	}
}

// prepareFile ensures that the new active segment can be opened, while the truncation can still fail cleanly.
func (l *Log) prepareFile(t *truncation) error {
	if !t.fresh {
		_, err := l.openBlocking(t.last) // not shared yet, so mu is not needed
		return err
	}
	if err := l.env.mayOpen(); err != nil || t.endOffset >= l.localStart.Load() {
		return err
	}
	// The file must exist before a lower start is saved, or recovery would report it as missing.
	name := segmentPath(l.partitionDir().path(), t.endOffset, logSuffix)
	file, err := l.env.fs.Create(name)
	if err != nil {
		if _, stat := l.env.fs.Stat(name); errors.Is(stat, fs.ErrNotExist) {
			return err
		}
		return l.fail(err) // the file may exist, and only recovery removes it
	}
	if err := errors.Join(file.Close(), l.env.fs.SyncDir(l.partitionDir().path())); err != nil {
		return l.failSync(err)
	}
	return nil
}

// removeTransactionIndex removes the transaction index of a segment that is being reindexed. A stale file could
// otherwise survive: unlike the other indexes, it is only rewritten if the segment has an aborted transaction.
func (l *Log) removeTransactionIndex(s *segment) error {
	return l.removeFile(s.path(txnIndexSuffix))
}

// lowerOffsets publishes the offsets of the truncated log before the files are changed.
func (l *Log) lowerOffsets(t *truncation) {
	remote, tiered := l.remote()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flushedOffset.Store(min(l.flushedOffset.Load(), t.endOffset))
	if !t.fresh {
		l.publishHighWatermark(min(l.highWatermark.Load(), t.endOffset))
		return
	}
	l.localStart.Store(t.endOffset)
	nothingBefore := !tiered || remote.EndOffset < t.endOffset || t.endOffset < l.logStart.Load()
	if nothingBefore {
		l.logStart.Store(t.endOffset)
	}
	if nothingBefore || l.env.recalls {
		l.epochs = leaderEpochs{} // earlier epochs, if any, are read from the bucket and may differ
		l.epochsStale = epochsAllStale
	}
	l.needsRemoteState.Store(!nothingBefore && l.env.recalls && remote.StartOffset < t.endOffset)
	l.publishHighWatermark(t.endOffset) // as in Kafka, the records below a follower's new start are committed
}

// swapTail replaces the end of the log with the truncated segment, or with a new empty one, and installs the resulting
// log state. It returns the dropped segments whose files the caller must remove.
func (l *Log) swapTail(t *truncation) (dropped []*segment, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	replaced := l.segments[t.kept:]
	for _, s := range replaced {
		l.dropSegment(s)
	}
	if t.fresh {
		dropped = replaced
		if t.last, err = l.createSegment(t.endOffset, l.env.direct.Create); err != nil {
			return nil, err
		}
	} else {
		dropped = replaced[1:]
		file, err := l.openForWriting(t.last)
		if err != nil {
			return nil, err
		}
		if err := file.Truncate(t.last.state.Size); err != nil {
			return nil, err
		}
	}
	l.segments = append(slices.Clone(l.segments[:t.kept]), t.last)
	l.pendingStates = slices.DeleteFunc(l.pendingStates, func(p pendingState) bool {
		return p.producers.Offset > t.endOffset || slices.Contains(replaced, p.segment)
	})
	l.unflushedFrom = min(l.unflushedFrom, len(l.segments)-1)
	l.partitionDirUnsynced = true
	if l.epochs.cutEnd(t.endOffset) {
		l.epochsStale = epochsAllStale
	}
	l.producers = t.producers
	l.endOffset.Store(t.endOffset)
	if l.leads {
		l.beginEpoch() // restart the epoch at the new log end offset
	}
	l.unsaved.Store(true)
	l.publishStableBound(l.highWatermark.Load())
	size := int64(0)
	for _, s := range l.segments {
		size += s.state.Size
	}
	l.size.Store(size)
	// A dropped segment may have the same base offset as the new one, whose files must stay.
	return slices.DeleteFunc(slices.Clone(dropped), func(s *segment) bool {
		return s.baseOffset == t.last.baseOffset
	}), nil
}

// forget removes a dropped segment's files and saved state.
func (l *Log) forget(baseOffset int64) error {
	l.removeFiles(baseOffset)
	for _, kind := range []byte{segmentKind, producerKind, checkKind} {
		if err := l.env.store.Delete(l.keys.at(kind, baseOffset)); err != nil {
			return fmt.Errorf("delete the saved state of a segment of %s: %w", l.topicPartition, err)
		}
	}
	return nil
}
