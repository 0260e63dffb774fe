package storage

import (
	"fmt"
	"path"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

// Delete closes a log and renames its directory, which Run removes after file.delete.delay.ms. If
// ManagerOptions.Deletion requires it, the log of a deleted topic is instead parked, that is, kept for upload (see
// parked.go).
func (m *Manager) Delete(tp kafka.TopicPartition) error {
	m.mu.Lock()
	_, wasOffline := m.offline[tp]
	m.mu.Unlock()
	return m.remove(tp, func(dir string, from *partitionDir, id kafka.TopicID, delay time.Duration) (err error) {
		if err := m.forgetDurably(keysOf(id, tp.Partition)); err != nil {
			return fmt.Errorf("delete log %s: %w", tp, err)
		}
		m.Repaired(tp, id)
		if !m.isGone(from.path()) {
			err = m.moveToDeleted(dir, from, tp, delay)
		}
		if wasOffline && err == nil {
			m.putAsideCopies(tp, id)
		}
		return err
	})
}

// putAsideCopies renames the remaining directories of a deleted partition as strays. They exist if Load found the
// partition in several log directories. If they kept the partition's name, they would block erasures.
func (m *Manager) putAsideCopies(tp kafka.TopicPartition, id kafka.TopicID) {
	for _, dir := range m.dirs {
		if partitionDir := path.Join(dir.path, tp.String()); dir.err() == nil && m.isDirectory(partitionDir) {
			if _, err := m.putAside(dir, partitionDir, tp, id, "another copy of a deleted log"); err != nil {
				m.env.logger.Error("failed to rename another copy of a deleted log", "directory", partitionDir,
					"err", dir.failIfDiskError(err))
			}
		}
	}
}

// disposal renames or deletes the partition directory of a closed log, and deletes its saved state. dir is the
// log directory. The partition directory, from, may be missing.
type disposal func(dir string, from *partitionDir, id kafka.TopicID, delay time.Duration) error

// remove takes a log out of service. Unless the log is parked (kept for upload), it then calls dispose.
func (m *Manager) remove(tp kafka.TopicPartition, dispose disposal) error {
	m.mu.Lock()
	l, isOpen := m.logs[tp]
	offline, isOffline := m.offline[tp]
	if !isOpen && !isOffline {
		m.mu.Unlock()
		return fmt.Errorf("this broker has no log for %s: %w", tp, kafka.UnknownTopicOrPartition)
	}
	m.takeOut(tp)
	done := m.reserve(tp)
	m.mu.Unlock()
	defer done()
	if isOpen {
		isParked, err := m.parkLog(l)
		if !isParked {
			err = m.deleteLog(l, dispose)
		}
		return l.dir().failIfDiskError(err)
	}
	if isParked, err := m.parkOffline(offline); isParked {
		return err
	}
	return dispose(offline.Dir, newPartitionDir(offline.Dir, tp.String()), offline.TopicID, 0)
}

// takeOut removes an open or offline log from the manager, and cancels any move of it to another log directory. The
// caller must hold mu.
func (m *Manager) takeOut(tp kafka.TopicPartition) {
	if l := m.logs[tp]; l != nil && m.moves[l.partition()] != nil {
		m.moves[l.partition()].redirect(nil)
	}
	if offline, isOffline := m.offline[tp]; isOffline {
		offline.sealed.close()
		m.env.metrics.offlineLogs.Dec()
	}
	delete(m.logs, tp)
	delete(m.offline, tp)
}

// leave permanently closes a log that is being removed from this broker, and returns its file.delete.delay.ms.
func (l *Log) leave() time.Duration {
	if l.offline.Load() != nil {
		l.env.metrics.offlineLogs.Dec()
	}
	defer l.awaitCheckpoint() // a running saveCheckpoint would rewrite the keys that the caller deletes
	return l.retire()
}

// DeleteAll deletes several logs concurrently, like Delete. It returns an error, or nil, for each partition in order.
func (m *Manager) DeleteAll(partitions []kafka.TopicPartition) []error {
	errs := make([]error, len(partitions))
	var group errgroup.Group
	group.SetLimit(createWorkers)
	for i, tp := range partitions {
		group.Go(func() error {
			errs[i] = m.Delete(tp)
			return nil
		})
	}
	_ = group.Wait() // the errors are in errs
	return errs
}

func (m *Manager) deleteLog(l *Log, dispose disposal) error {
	defer l.holdSegments()()
	l.flushing <- struct{}{} // block flushes, which would find their files renamed

	// The journal would keep the file, and so its space, until the next turn. A failure takes the directory offline.
	_ = l.syncJournaled()
	delay := l.leave()
	defer func() { <-l.flushing }()
	return dispose(l.dir().path, l.partitionDir(), l.id, delay)
}

// deleteOffline deletes a log that was never opened, and whose directory may be missing.
func (m *Manager) deleteOffline(offline OfflineLog) error {
	if err := m.forgetDurably(keysOf(offline.TopicID, offline.TopicPartition.Partition)); err != nil {
		return fmt.Errorf("delete log %s: %w", offline.TopicPartition, err)
	}
	dir := newPartitionDir(offline.Dir, offline.TopicPartition.String())
	if !m.isDirectory(dir.path()) {
		return nil
	}
	return m.moveToDeleted(offline.Dir, dir, offline.TopicPartition, 0)
}

func (m *Manager) moveToDeleted(dir string, from *partitionDir, tp kafka.TopicPartition, delay time.Duration) error {
	name := asideName(tp, kafka.NewUUID(), deletedDirSuffix)
	if err := m.env.fs.Rename(from.path(), path.Join(dir, name)); err != nil {
		return storageError(fmt.Sprintf("delete log %s", from.path()), err)
	}
	from.name.Store(&name)
	if err := m.env.fs.SyncDir(dir); err != nil {
		return storageError(fmt.Sprintf("delete log %s", from.path()), err)
	}
	m.removeLater(from.path(), delay)
	return nil
}

// removeLater schedules a directory for deletion by Run after a delay. The schedule is not durable, so the directory
// must be one that the next startup would also delete.
func (m *Manager) removeLater(dir string, delay time.Duration) {
	m.mu.Lock()
	m.removal = append(m.removal, removal{partitionDir: dir, at: time.Now().Add(delay)})
	m.mu.Unlock()
	retry.Wake(m.changed)
}

// forgetDurably deletes the state of a log whose directory is being removed. If the state survived a power loss
// without the directory, the partition's next log would appear to have lost flushed records.
func (m *Manager) forgetDurably(keys logKeys) error {
	if err := deleteKeys(m.env.store, keys); err != nil {
		return err
	}
	return m.env.syncStore()
}

// deleteKeys deletes a log's keys from the state database, except for the kinds listed in but.
func deleteKeys(store Store, keys logKeys, but ...byte) error {
	var found [][]byte
	err := store.Scan(keys.prefix, func(key, _ []byte) error {
		if !slices.Contains(but, key[logKeySize]) {
			found = append(found, append([]byte(nil), key...))
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, key := range found {
		if err := store.Delete(key); err != nil {
			return err
		}
	}
	return nil
}
