package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/vfs"
)

// ErrSegmentsChanged means that the segments that a rewrite was to replace cannot be replaced now, for example because
// truncation or retention has removed some, or they are not flushed yet. The rewrite has had no effect.
var ErrSegmentsChanged = errors.New("the log's segments have changed")

// Rewrite builds a segment that replaces adjacent sealed segments. The new segment is invisible until Commit. A Rewrite
// is not safe for concurrent use, and the caller must always call Abort at the end, whatever Commit has returned.
//
// A crash leaves either the old segments or the new one. Commit makes the new files durable under temporary names,
// records in the state database what they replace, and then renames them. The next startup completes a recorded
// rewrite, and removes the files of an unrecorded one.
type Rewrite struct {
	log      *Log
	dir      *directory // the log directory of the new files; the log may move out of it meanwhile
	replaced []*segment
	precedes *segment // for Log.Prepend, which replaces nothing, the log's first segment
	into     *segment
	file     vfs.File
	endBase  int64 // base offset of the segment that follows the replaced ones
	behind   int64 // bytes for which writeback has been started
	over     bool  // committed or aborted
}

// writeBehind is how many bytes a rewrite writes before it starts writeback. Leaving everything to the final sync
// would keep disk and CPU from working in parallel.
const writeBehind = 8 << 20

// Rewrite starts to rewrite the segments with base offsets in [firstBase, endBase). Both bounds must be base offsets.
// The segments must be sealed, flushed and intact.
func (l *Log) Rewrite(firstBase, endBase int64) (*Rewrite, error) {
	if err := l.Err(); err != nil {
		return nil, err
	}
	l.mu.Lock()
	replaced, err := l.rewritable(firstBase, endBase)
	w := &Rewrite{log: l, dir: l.dir(), replaced: replaced, into: l.newSegment(firstBase), endBase: endBase}
	l.mu.Unlock()
	if err != nil {
		return nil, fmt.Errorf("rewrite the segments [%d, %d) of %s: %w", firstBase, endBase, l.topicPartition, err)
	}
	return w.begin()
}

// begin creates the new segment's file.
func (w *Rewrite) begin() (_ *Rewrite, err error) {
	l := w.log
	w.into.indexes = &memoryIndexes{}
	// Make the deletion of any earlier rewriteNote durable first, or recovery could apply that note to the new files.
	if err := l.env.syncStore(); err != nil {
		return nil, fmt.Errorf("rewrite %s: %w", l.topicPartition, err)
	}
	if w.file, err = l.env.fs.Create(w.path(logSuffix)); err != nil {
		if err := w.check(); err != nil { // the log may have moved
			return nil, err
		}
		return nil, w.dir.failIfDiskError(storageError(fmt.Sprintf("rewrite %s", l.topicPartition), err))
	}
	return w, nil
}

// rewritable returns the segments with base offsets in [firstBase, endBase), or an error if they cannot be rewritten
// now. It needs mu.
func (l *Log) rewritable(firstBase, endBase int64) ([]*segment, error) {
	from, to := l.segmentIndex(firstBase), l.segmentIndex(endBase)
	if l.closed || from < 0 || from >= to || l.segments[from].baseOffset != firstBase ||
		l.segments[to].baseOffset != endBase {
		return nil, ErrSegmentsChanged
	}
	replaced := slices.Clone(l.segments[from:to])
	for _, s := range replaced {
		if damage := s.damage.Load(); damage != nil {
			return nil, damage
		}
	}
	if to > l.unflushedFrom || slices.ContainsFunc(replaced, l.unsettled) {
		return nil, fmt.Errorf("the segments are not flushed yet: %w", ErrSegmentsChanged)
	}
	return replaced, nil
}

// path returns the temporary name of one of the new files.
func (w *Rewrite) path(suffix string) string { return w.into.path(suffix) + cleanedSuffix }

// Size is the number of bytes that were written.
func (w *Rewrite) Size() int64 { return w.into.state.Size }

// Append writes whole batches, whose offsets must increase and be within the replaced range. It returns ErrNoSpace if
// the disk is nearly full.
func (w *Rewrite) Append(batches []byte) error {
	l := w.log
	if err := w.dir.checkReserve(len(batches), l.NowMs()); err != nil {
		return fmt.Errorf("rewrite %s: %w", l.topicPartition, err)
	}
	n, err := l.env.heavy.File(w.file).WriteAt(batches, w.into.state.Size)
	if err == nil && n < len(batches) {
		err = io.ErrShortWrite
	}
	if err != nil {
		return w.dir.failIfDiskError(storageError(fmt.Sprintf("rewrite %s", l.topicPartition), err))
	}
	for len(batches) > 0 {
		batch, rest, err := record.Next(batches)
		if err != nil {
			return fmt.Errorf("rewrite %s: %w", l.topicPartition, err)
		}
		if batch.BaseOffset() < w.into.state.EndOffset || batch.NextOffset() > w.endBase || !w.into.fits(batch.LastOffset()) {
			return fmt.Errorf("rewrite %s: batch [%d, %d) is not between offsets %d and %d",
				l.topicPartition, batch.BaseOffset(), batch.NextOffset(), w.into.state.EndOffset, w.endBase)
		}
		w.into.note(newNote(batch))
		batches = rest
	}
	if size := w.into.state.Size; size-w.behind >= writeBehind {
		vfs.WriteBehind(w.file, w.behind, size-w.behind)
		w.behind = size
	}
	return nil
}

// KeepAborted records an aborted transaction whose marker was retained. Call it in the order of the markers.
func (w *Rewrite) KeepAborted(aborted AbortedTransaction) { w.into.noteAborted(aborted) }

// Abort removes what was written. After Commit has succeeded it does nothing.
func (w *Rewrite) Abort() {
	if w.over {
		return
	}
	w.over = true
	_ = w.file.Close() // the content is discarded
	for _, suffix := range rewrittenSuffixes {
		if err := w.log.env.fs.Remove(w.path(suffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			w.log.env.logger.Warn("failed to remove a file of an interrupted compaction; retrying at the next start",
				"file", w.path(suffix), "err", err)
		}
	}
}

// Commit replaces the old segments with the new one, without affecting reads in progress. The log is unchanged after
// ErrSegmentsChanged, and after any error that leaves it online. If it is unknown which files are in place, the log
// goes offline, and the next start repairs it.
func (w *Rewrite) Commit() error { return w.CommitIf(func() bool { return true }) }

// CommitIf is like Commit, but fails with ErrSegmentsChanged unless wanted returns true. It calls wanted after the
// files are flushed, immediately before the swap.
func (w *Rewrite) CommitIf(wanted func() bool) error {
	l := w.log
	w.into.findMaxTimestampOffset(w.file)
	w.into.seal(w.endBase)
	if err := w.writeFiles(); err != nil { // the old segments are intact
		if err := w.check(); err != nil { // the log may have moved
			return err
		}
		return w.dir.failIfDiskError(storageError(fmt.Sprintf("flush a rewritten segment of %s", l.topicPartition), err))
	}
	l.evict(w.replaced...)
	release := l.holdSegments()
	defer release()
	if err := w.check(); err != nil {
		return err
	}
	if !wanted() {
		return fmt.Errorf("swap in the rewritten segments of %s: %w", l.topicPartition, ErrSegmentsChanged)
	}
	if w.precedes != nil {
		if err := l.resetCleaner(); err != nil {
			return err
		}
	}
	noted := rewriteNote{state: w.noteTimes(), replaced: basesOf(w.replaced)}
	w.over = true // from here on, this process or the next startup completes the rewrite
	err := l.env.store.Set(l.keys.at(rewriteKind, w.into.baseOffset), noted.append(nil))
	if err == nil {
		w.into.noteIndexes(w.into)
		err = l.env.store.Set(l.keys.at(checkKind, w.into.baseOffset), w.into.checked.Load().append(nil))
	}
	if err == nil {
		err = l.env.syncStore()
	}
	if err != nil { // the rewriteNote may have been saved, so keep the files for the next startup
		return l.fail(errors.Join(fmt.Errorf("record a rewrite of %s: %w", l.topicPartition, err), w.file.Close()))
	}
	if err := w.swap(); err != nil {
		return l.fail(err)
	}
	if err := l.finishRewrite(w.into.baseOffset, noted); err != nil {
		return l.fail(err)
	}
	w.settle()
	if w.precedes != nil {
		if err := l.saveBound(); err != nil {
			return l.fail(err)
		}
	}
	return nil
}

func basesOf(segments []*segment) []int64 {
	bases := make([]int64, len(segments))
	for i, s := range segments {
		bases[i] = s.baseOffset
	}
	return bases
}

// writeFiles makes the new files durable under their temporary names.
func (w *Rewrite) writeFiles() error {
	fsys, indexes := w.log.env.fs, w.into.indexes
	if err := w.file.SyncData(); err != nil {
		return err
	}
	err := errors.Join(
		writeTail(fsys, w.path(offsetIndexSuffix), indexes.offsets, 0, true),
		writeTail(fsys, w.path(timeIndexSuffix), indexes.times, 0, true))
	if err == nil && len(indexes.aborted) > 0 {
		err = writeTail(fsys, w.path(txnIndexSuffix), indexes.aborted, 0, true)
	}
	if err != nil {
		return err
	}
	return fsys.SyncDir(w.into.partitionDir.path())
}

// check returns an error if the log is offline or no longer has the segments to replace.
func (w *Rewrite) check() error {
	l := w.log
	if err := l.Err(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	var now []*segment
	var err error
	if w.precedes == nil {
		now, err = l.rewritable(w.replaced[0].baseOffset, w.endBase)
	}
	if err == nil && !slices.Equal(now, w.replaced) || w.precedes != nil && !w.mayPrepend() {
		err = ErrSegmentsChanged
	}
	if err != nil {
		return fmt.Errorf("swap in the rewritten segments of %s: %w", l.topicPartition, err)
	}
	return nil
}

// noteTimes copies the first and last append times of the replaced segments to the new segment, and returns its state
// as it will be saved. A prepended segment gets the current time, like one that a follower copies.
func (w *Rewrite) noteTimes() segmentState {
	w.log.mu.Lock()
	defer w.log.mu.Unlock()
	if w.precedes != nil {
		w.into.state.FirstAppendedAt, w.into.state.LastAppendedAt = w.log.NowMs(), w.log.NowMs()
		return w.into.saved()
	}
	first, last := w.replaced[0].state, w.replaced[len(w.replaced)-1].state
	w.into.state.FirstAppendedAt, w.into.state.LastAppendedAt = first.FirstAppendedAt, last.LastAppendedAt
	for _, s := range w.replaced {
		w.into.state.LastAppendedAt = max(w.into.state.LastAppendedAt, s.state.LastAppendedAt)
	}
	return w.into.saved()
}

// swap puts the new segment into service. Its file stays open and its indexes stay in memory until the files are
// renamed, because their final names still refer to the old segment. Readers that have found an old segment but not
// opened it repeat their lookup.
func (w *Rewrite) swap() error {
	l := w.log
	if _, err := l.env.files.install(&w.into.data, w.file); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	at := l.segmentIndex(w.into.baseOffset)
	if w.precedes != nil {
		at = 0
		l.localStart.Store(w.into.baseOffset)
		l.unsaved.Store(true)
	}
	for _, s := range w.replaced {
		l.size.Add(-s.state.Size)
		l.dropSegment(s)
	}
	l.size.Add(w.into.state.Size)
	l.segments = slices.Concat(l.segments[:at], []*segment{w.into}, l.segments[at+len(w.replaced):])
	l.unflushedFrom -= len(w.replaced) - 1
	return nil
}

// settle releases the new segment's file and in-memory indexes after the renames.
func (w *Rewrite) settle() {
	w.log.mu.Lock()
	defer w.log.mu.Unlock()
	w.into.trust(0, w.into.state.Size)
	w.into.indexes = nil
	w.into.Release()
}

// holdSegments acquires Log.swapping, which serializes truncation, retention, closing the log and committing a rewrite.
// It does not block flushes.
func (l *Log) holdSegments() (release func()) {
	l.swapping <- struct{}{}
	return func() { <-l.swapping }
}

// finishRewrite renames the files of a recorded rewrite and removes those of the replaced segments. It is idempotent.
// The caller must hold Log.swapping if the log is in service.
func (l *Log) finishRewrite(baseOffset int64, noted rewriteNote) error {
	for _, suffix := range rewrittenSuffixes {
		name := segmentPath(l.partitionDir().path(), baseOffset, suffix)
		err := l.env.fs.Rename(name+cleanedSuffix, name)
		if errors.Is(err, fs.ErrNotExist) {
			err = nil
			if suffix == txnIndexSuffix && noted.state.AbortedEntries == 0 {
				err = l.removeFile(name) // the old segment's transaction index; the new segment has none
			}
		}
		if err != nil {
			return fmt.Errorf("swap in a rewritten segment of %s: %w", l.topicPartition, err)
		}
	}
	if err := l.env.fs.SyncDir(l.partitionDir().path()); err != nil {
		return l.failSync(err)
	}
	err := l.env.store.Set(l.keys.at(segmentKind, baseOffset), noted.state.append(nil))
	for _, base := range noted.replaced {
		if base == baseOffset || err != nil {
			continue
		}
		// Keep the rewriteNote until the replaced files are gone, or the next startup would load them as segments.
		for _, suffix := range segmentSuffixes {
			err = errors.Join(err, l.removeFile(segmentPath(l.partitionDir().path(), base, suffix)))
		}
		if err == nil {
			err = l.forget(base)
		}
	}
	if err != nil {
		return fmt.Errorf("record that %s was rewritten: %w", l.topicPartition, err)
	}
	// Sync before deleting the rewriteNote. A power loss could otherwise restore old files, which would be loaded as
	// segments.
	if err := l.env.fs.SyncDir(l.partitionDir().path()); err != nil {
		return l.failSync(err)
	}
	if err := l.env.store.Delete(l.keys.at(rewriteKind, baseOffset)); err != nil {
		return fmt.Errorf("record that %s was rewritten: %w", l.topicPartition, err)
	}
	l.env.unsynced.Store(true)
	return nil
}

func (l *Log) removeFile(name string) error {
	if err := l.env.fs.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// rewriteFits reports whether the log file on disk has the size that a rewriteNote records. The note may be stale if a
// crash has lost its deletion.
func (l *Log) rewriteFits(baseOffset int64, noted rewriteNote) (bool, error) {
	name := segmentPath(l.partitionDir().path(), baseOffset, logSuffix)
	for _, candidate := range []string{name + cleanedSuffix, name} {
		info, err := l.env.fs.Stat(candidate)
		if err == nil {
			return info.Size() == noted.state.Size, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
	}
	return false, nil
}

// finishRewrites completes the rewrites that a crash has interrupted.
func (r *recovery) finishRewrites(rewrites map[int64]rewriteNote) error {
	l := r.log
	for baseOffset, noted := range rewrites {
		fits, err := l.rewriteFits(baseOffset, noted)
		if err != nil {
			return err
		}
		if !fits {
			if err := l.env.store.Delete(l.keys.at(rewriteKind, baseOffset)); err != nil {
				return err
			}
			continue
		}
		if err := l.finishRewrite(baseOffset, noted); err != nil {
			return err
		}
		for _, base := range noted.replaced {
			delete(r.states, base)
		}
		r.states[baseOffset] = noted.state
	}
	return nil
}
