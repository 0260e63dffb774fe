package storage

import (
	"errors"
	"fmt"
	"path"
)

// switchOver switches a moving log to its copy, and schedules the old directory for deletion. The commit point is the
// rename of the copy's directory under the log's lock, so if the process is killed, whichever directory is current
// holds every record. No flush completes until the rename is durable, so after a power loss both directories hold all
// flushed records. Appends never wait for a sync.
func (m *Manager) switchOver(mv *move, f *future) error {
	l := f.log
	defer l.holdSegments()()
	left := l.at.Load()
	if err := m.goOver(mv, f); err != nil {
		return err
	}
	l.mu.Lock()
	delay := l.config.FileDeleteDelay
	l.mu.Unlock()
	err := m.moveToDeleted(left.dir.path, left.partitionDir, l.topicPartition, delay)
	if err != nil && !m.isGone(left.partitionDir.path()) {
		_ = left.dir.fail(err) // fail the log directory, so that no other log reuses the old partition directory
	}
	m.dropNote(mv)
	return nil
}

// goOver completes the copy, switches the log to it, and records that durably. The caller must hold Log.swapping.
func (m *Manager) goOver(mv *move, f *future) error {
	l := f.log
	l.flushing <- struct{}{}
	defer func() { <-l.flushing }()
	from := l.dir()
	if err := f.complete(); err != nil {
		return err
	}
	if err := f.takeOver(); err != nil {
		return err
	}
	if err := l.env.fs.SyncDir(f.dir.path); err != nil {
		return f.dir.fail(fmt.Errorf("move %s to this directory: %w", l.topicPartition, err))
	}
	if err := m.takeNote(mv.id, moveNote{topic: l.topicPartition.Topic, in: f.dir.id, other: from.id}); err != nil {
		return l.fail(err) // the next startup determines the log's directory
	}
	l.at.Load().request()
	return nil
}

// complete makes everything that is durable in the log durable in the copy, and then copies the newer appends. The
// caller excludes all changes to the log except appends.
func (f *future) complete() error {
	l := f.log
	if err := f.check(); err != nil {
		return err
	}
	extents, lacking := f.look()
	if lacking > 16*closeEnough { // a compaction or a burst of appends has put the copy too far behind
		return errNotNow
	}
	if err := l.saveBound(); err != nil { // so that recovery does not expect segments that have just expired
		return err
	}
	if err := f.follow(extents, nil); err != nil {
		return err
	}
	for _, name := range []string{epochFileName, firstEpochName} {
		if err := f.copyFile(l.partitionDir().file(name), f.partitionDir.file(name)); err != nil {
			return err
		}
	}
	if err := f.sync(); err != nil {
		return err
	}
	extents, _ = f.look()
	return f.follow(extents, nil)
}

// takeOver copies the last records while appends are blocked, renames the copy's directory, and switches the log to the
// copied segments.
func (f *future) takeOver() error {
	l := f.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := f.follow(l.extents(), nil); err != nil {
		return err
	}
	name := l.topicPartition.String()
	if err := l.env.direct.Rename(f.partitionDir.path(), path.Join(f.dir.path, name)); err != nil {
		// If the new name exists, the rename succeeded despite the error.
		if _, again := l.env.direct.Stat(path.Join(f.dir.path, name)); again != nil {
			return f.recordFault(errors.Join(err, again))
		}
	}
	f.partitionDir.name.Store(&name)
	l.at.Store(&residence{log: l, dir: f.dir, partitionDir: f.partitionDir})
	f.partitionDir = nil
	moved := make([]*segment, len(l.segments))
	for i, s := range l.segments {
		moved[i] = l.successor(s, f.copies[s])
		for j := range l.pendingStates {
			if l.pendingStates[j].segment == s {
				l.pendingStates[j].segment = moved[i]
			}
		}
		l.dropSegment(s) // pending lookups retry; reads in progress continue in the old file
	}
	l.segments, l.partitionDirUnsynced, l.parentUnsynced = moved, true, false
	return nil
}

// successor returns the segment that replaces s in the copy. In-memory indexes are marked as unwritten. It needs mu.
func (l *Log) successor(s *segment, c *segmentCopy) *segment {
	next := l.newSegment(s.baseOffset)
	next.state, next.entrySum, next.guessed, next.indexInterval = s.state, s.entrySum, s.guessed, s.indexInterval
	next.headers = s.headers
	next.writable.Store(s.writable.Load())
	next.offsetEntries.Store(s.offsetEntries.Load())
	next.timeEntries.Store(s.timeEntries.Load())
	next.abortedEntries.Store(s.abortedEntries.Load())
	next.rebuildIndexes.Store(s.rebuildIndexes.Load())
	next.damage.Store(s.damage.Load())
	next.checked.Store(s.checked.Load())
	next.checkUnsaved.Store(s.checkUnsaved.Load() && next.checked.Load() != nil)
	if s.indexes != nil {
		next.indexes = &memoryIndexes{offsets: s.indexes.offsets, times: s.indexes.times, aborted: s.indexes.aborted}
	}
	if s.file != nil && c.file != nil { // the segment has unflushed data
		next.file, _ = l.env.files.install(&next.data, c.file) // fails only for a dropped segment
		c.file = nil
	}
	return next
}
