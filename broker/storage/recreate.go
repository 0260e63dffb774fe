package storage

import (
	"bytes"
	"fmt"
	"path"

	"github.com/firnlog/firn/internal/kafka"
)

// If a partition's log directory is lost, the controller may assign another one, where the log is recreated. The state
// database records each log's log directory. A reassignment can thus be told apart from a partition directory that was
// removed by hand, even if the broker crashes before it recreates the log. A removed partition directory must not be
// mistaken for an empty log.

// GiveUp discards a log whose replica is now assigned to another log directory. from is the id of its old log
// directory. The partition directory is renamed as a stray, which an erasure can remove. Files in a failed log
// directory are left unchanged. If from is kafka.LostDirectory, an unclean election replaces an only replica, whose
// records are therefore kept as lost ones.
func (m *Manager) GiveUp(tp kafka.TopicPartition, id kafka.TopicID, from kafka.UUID) error {
	m.mu.Lock()
	l, unopened := m.logs[tp], m.offline[tp]
	m.takeOut(tp)
	done := m.reserve(tp)
	m.mu.Unlock()
	defer done()
	keys := keysOf(id, tp.Partition)
	if l != nil {
		defer l.holdSegments()()
		l.flushing <- struct{}{}
		defer func() { <-l.flushing }()
		l.leave()
		last := l.stateToSave()
		last.HighWatermark = l.endOffset.Load() // unflushed records may have been acknowledged
		if err := m.env.store.Set(keys.kind(checkpointKind), last.append(nil)); err != nil {
			return fmt.Errorf("discard the log of %s: %w", tp, err)
		}
	}
	if err := m.env.setHome(keys, from); err != nil {
		return fmt.Errorf("discard the log of %s: %w", tp, err)
	}
	var dir *directory
	var partitionDir string
	if l != nil {
		dir, partitionDir = l.dir(), l.partitionDir().path()
	} else if unopened.Dir != "" {
		dir, partitionDir = m.directoryAt(unopened.Dir), path.Join(unopened.Dir, tp.String())
	}
	if dir == nil || dir.err() != nil || m.isGone(partitionDir) {
		return nil
	}
	if from == kafka.LostDirectory() && hasRecords(m.env.fs, partitionDir) {
		return dir.failIfDiskError(m.renameToLost(dir.path, partitionDir, tp))
	}
	if _, err := m.putAside(dir, partitionDir, tp, id, "an outdated copy of a log"); err != nil {
		return fmt.Errorf("rename the outdated log %s, which blocks erasures until the broker is restarted: %w",
			partitionDir, dir.failIfDiskError(err))
	}
	return nil
}

func (e *environment) setHome(keys logKeys, directory kafka.UUID) error {
	defer e.unsynced.Store(true)
	return e.store.Set(keys.kind(homeKind), appendHome(directory))
}

func appendHome(directory kafka.UUID) []byte { return append([]byte{storeVersion}, directory[:]...) }

func parseHome(data []byte) (directory kafka.UUID, err error) {
	if len(data) != 1+len(directory) || data[0] != storeVersion {
		return directory, fmt.Errorf("unsupported log directory record (%d bytes, version % x)",
			len(data), data[:min(1, len(data))])
	}
	return kafka.UUID(data[1:]), nil
}

// belongsHere reports whether the log is in the log directory that the controller has assigned to it.
func (l *Log) belongsHere() bool {
	return l.env.assigned != nil && !l.dir().id.IsZero() &&
		l.env.assigned(kafka.TopicIDPartition{ID: l.id, Partition: l.topicPartition.Partition}) == l.dir().id
}

// moveIn records a new log's log directory in the state database, if it is the assigned one. If the partition was in
// another log directory before, or was given up as lost, it resets the saved state, so that the old records are not
// reported as missing.
func (m *Manager) moveIn(l *Log, wanted *NewLog) error {
	data, err := l.env.store.Get(l.keys.kind(homeKind))
	if err != nil {
		return err
	}
	wasLost := bytes.Equal(data, appendHome(kafka.LostDirectory())) // on a single node, no other log moves in
	if !l.belongsHere() && !wasLost {
		return nil
	}
	if data != nil {
		home, err := parseHome(data)
		if err != nil || home == l.dir().id {
			return err
		}
		if dir := l.partitionDir().path(); m.isDirectory(dir) { // left by a move whose source log directory has failed
			if _, err := m.putAside(l.dir(), dir, l.topicPartition, l.id, "an outdated copy of a log"); err != nil {
				return err
			}
		}
		if wanted.Copied {
			err = deleteKeys(l.env.store, l.keys, homeKind)
		} else {
			err = l.resetSavedState()
		}
		if err != nil {
			return err
		}
	}
	if err := l.env.setHome(l.keys, l.dir().id); err != nil || data == nil {
		return err
	}
	return l.env.syncStore() // after a power loss, the old log's state would make the new log seem damaged
}

// resetSavedState resets the saved state of a log that was in another log directory. A log that is not tiered continues
// at its former end offset, so that no offset is reused. It is safe to repeat after a crash.
func (l *Log) resetSavedState() error {
	saved, err := l.loadSavedState()
	if err != nil {
		return err
	}
	start, end := saved.LogStartOffset, max(saved.FlushedOffset, saved.HighWatermark)
	if _, tiered := l.remote(); !tiered {
		start = max(start, end)
	}
	l.env.logger.Warn("recreating partition in another log directory; records that were only in the old directory are "+
		"discarded",
		"partition", l.topicPartition.String(), "directory", l.partitionDir().path(), "end", end)
	next := savedState{LogStartOffset: start, HighWatermark: start}
	if err := l.env.store.Set(l.keys.kind(checkpointKind), next.append(nil)); err != nil {
		return err
	}
	return deleteKeys(l.env.store, l.keys, checkpointKind, homeKind)
}

// dropMisplaced discards a log that the controller has assigned to another directory since Load opened it.
func (m *Manager) dropMisplaced(wanted NewLog) error {
	m.mu.Lock()
	l := m.logs[wanted.TopicPartition]
	m.mu.Unlock()
	if l == nil || l.id != wanted.TopicID || wanted.Directory.IsZero() || l.DirectoryID() == wanted.Directory ||
		m.serving(wanted.Directory) == nil || m.Unsettled(l.partition()) || l.belongsHere() {
		return nil
	}
	return m.GiveUp(l.topicPartition, l.id, l.DirectoryID())
}
