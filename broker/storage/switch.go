package storage

import (
	"errors"
	"fmt"
	"path"
)

// switchOver has a log go on in its copy. The one step that decides is the renaming of the copy's folder, under the
// log's lock: a process that is killed finds every record in the folder that counts. No flush ends until the new name
// is durable, so after a power cut either folder has all that was flushed. Appends wait for no disk meanwhile.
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
	err := m.moveToDeleted(left.dir.path, left.folder, l.topicPartition, delay)
	if err != nil && !m.isGone(left.folder.path()) {
		_ = left.dir.fail(err) // remembered there; no other log may begin in that folder
	}
	m.dropNote(mv)
	return nil
}

// goOver needs the right to swap segments.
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
		return l.fail(err) // the next start finds out where it is
	}
	l.at.Load().request()
	return nil
}

// complete makes everything durable in the copy that is so in the log, and copies what has come meanwhile. Nothing but
// appends changes the log.
func (f *future) complete() error {
	l := f.log
	if err := f.check(); err != nil {
		return err
	}
	extents, lacking := f.look()
	if lacking > 16*closeEnough { // the log cleaner has come in between, or a burst of records
		return errNotNow
	}
	if err := l.saveBound(); err != nil { // segments that have just expired must not be missed
		return err
	}
	if err := f.follow(extents, nil); err != nil {
		return err
	}
	for _, name := range []string{epochFileName, firstEpochName} {
		if err := f.copyFile(l.folder().file(name), f.folder.file(name)); err != nil {
			return err
		}
	}
	if err := f.sync(); err != nil {
		return err
	}
	extents, _ = f.look()
	return f.follow(extents, nil)
}

// takeOver copies the last records, and makes the copy the log.
func (f *future) takeOver() error {
	l := f.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := f.follow(l.extents(), nil); err != nil {
		return err
	}
	name := l.topicPartition.String()
	if err := l.env.direct.Rename(f.folder.path(), path.Join(f.dir.path, name)); err != nil {
		if _, again := l.env.direct.Stat(path.Join(f.dir.path, name)); again != nil { // else it has taken place
			return f.blame(errors.Join(err, again))
		}
	}
	f.folder.name.Store(&name)
	l.at.Store(&residence{log: l, dir: f.dir, folder: f.folder})
	f.folder = nil
	moved := make([]*segment, len(l.segments))
	for i, s := range l.segments {
		moved[i] = l.successor(s, f.copies[s])
		for j := range l.pendingStates {
			if l.pendingStates[j].segment == s {
				l.pendingStates[j].segment = moved[i]
			}
		}
		l.dropSegment(s) // who has found it looks again, and who reads it goes on in the old file
	}
	l.segments, l.folderUnsynced, l.parentUnsynced = moved, true, false
	return nil
}

// successor is a segment as it goes on in its copy; it needs mu. Indexes that are in memory are written there anew.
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
	if s.file != nil && c.file != nil { // something in it is unflushed
		next.file, _ = l.env.files.install(&next.data, c.file) // which fails only for a segment that was dropped
		c.file = nil
	}
	return next
}
