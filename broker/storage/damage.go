package storage

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// A corrupt log is replaced by an empty one, which fetches the records from another replica. That replica may turn out
// to be corrupt too, at a different offset, so the old partition directory is kept under a new name until the new log
// is in sync.

// Offline reports whether a partition's log is offline although its log directory is online.
func (m *Manager) Offline(tp kafka.TopicPartition) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if l := m.logs[tp]; l != nil {
		return l.Err() != nil && l.dir().err() == nil
	}
	offline, found := m.offline[tp]
	return found && m.directoryAt(offline.Dir).err() == nil
}

// handleAppendError handles a failed append. If a file is missing, it takes the log offline, or the whole log directory
// if that is gone. Other errors go to directory.failIfDiskError.
func (l *Log) handleAppendError(err error) error {
	switch dir := l.dir(); {
	case !errors.Is(err, fs.ErrNotExist) || l.Err() != nil:
		return dir.failIfDiskError(err)
	case !dir.isThere():
		return dir.fail(err)
	}
	return l.fail(err)
}

// dropDamaged removes a partition's log, open or offline, if it has corrupt or missing files. It leaves a log alone
// that is offline only because its disk has failed or is full. The partition directory is passed to renameToLost if
// lastCopy is set, and to keepDamaged otherwise.
func (m *Manager) dropDamaged(tp kafka.TopicPartition, lastCopy bool) error {
	m.mu.Lock()
	l, offline := m.logs[tp], m.offline[tp]
	m.mu.Unlock()
	damage := offline.Err
	var corrupt *CorruptError
	var missing *MissingError
	if l != nil {
		damage = l.Damage()
	} else if !errors.As(damage, &corrupt) && !errors.As(damage, &missing) {
		return nil
	}
	if damage == nil {
		return nil
	}
	m.env.logger.Warn("discarding corrupt log to re-replicate it from another replica", "partition", tp.String(),
		"err", damage)
	m.env.metrics.repairs.WithLabelValues("replaced").Inc()
	committed := m.committedOf(l, offline)
	return m.remove(tp, func(dir string, from *partitionDir, id kafka.TopicID, _ time.Duration) (err error) {
		switch {
		case m.isGone(from.path()):
			err = m.env.fs.SyncDir(dir) // an earlier attempt may have renamed it
		case lastCopy:
			err = m.renameToLost(dir, from.path(), tp)
		default:
			err = m.keepDamaged(dir, from, tp, id, committed)
		}
		if err != nil {
			// Stay offline, or the next attempt would create a log among the old files.
			m.putOffline(m.directoryAt(dir), tp, id,
				cmp.Or(offline.Err, storageError("replace log", &CorruptError{File: from.path(), Err: damage})))
			return err
		}
		// The saved state goes last. Without it, recovery would take the corrupt log for a complete one.
		return m.forgetDurably(keysOf(id, tp.Partition))
	})
}

// keepDamaged keeps the directory of a corrupt log under a new name. It deletes the directory instead if the disk lacks
// the space for a second copy of the log, or if an earlier corrupt log of the partition is already kept: the newer log
// holds only records that were replicated after the first replacement.
func (m *Manager) keepDamaged(
	dirPath string, from *partitionDir, tp kafka.TopicPartition, id kafka.TopicID, committed committedEnd,
) error {
	dir := m.directoryAt(dirPath)
	name := asideName(tp, id, damagedDirSuffix)
	m.mu.Lock()
	_, earlier := m.damaged[name]
	m.mu.Unlock()
	if earlier || dir.room(m.sizeOf(from.path())) != nil {
		return m.moveToDeleted(dir.path, from, tp, 0)
	}
	m.saveCommitted(from, committed)
	m.mu.Lock()
	m.damaged[name] = dir // register it before the rename, or PurgeLeftovers would consider it unused
	m.mu.Unlock()
	err := m.env.fs.Rename(from.path(), path.Join(dir.path, name))
	if err == nil {
		err = m.env.fs.SyncDir(dir.path)
	} else {
		m.mu.Lock()
		delete(m.damaged, name)
		m.mu.Unlock()
	}
	if err != nil {
		return storageError(fmt.Sprintf("rename %s out of the way", from.path()), err)
	}
	return nil
}

// sizeOf returns the total size of the files in a directory, on a best-effort basis.
func (m *Manager) sizeOf(dir string) (size int64) {
	names, _ := m.env.fs.List(dir) // an unreadable directory counts as empty
	for _, name := range names {
		if info, err := m.env.fs.Stat(path.Join(dir, name)); err == nil {
			size += info.Size()
		}
	}
	return size
}

// Repaired deletes the corrupt log, if any, that was kept while the partition was replicated again. Call it once the
// replica has caught up.
func (m *Manager) Repaired(tp kafka.TopicPartition, id kafka.TopicID) {
	dir, name := m.takeDamaged(tp, id)
	if dir == nil {
		return
	}
	if err := m.moveToDeleted(dir.path, newPartitionDir(dir.path, name), tp, 0); err != nil {
		m.env.logger.Warn("failed to remove the directory of a replaced log; it stays until the next start", "err", err)
	}
}

// takeDamaged stops tracking the kept directory of a partition's corrupt log, and returns its log directory and name.
// The log directory is nil if no corrupt log is kept.
func (m *Manager) takeDamaged(tp kafka.TopicPartition, id kafka.TopicID) (*directory, string) {
	m.mu.Lock()
	if len(m.damaged) == 0 {
		m.mu.Unlock()
		return nil, ""
	}
	name := asideName(tp, id, damagedDirSuffix)
	dir := m.damaged[name]
	delete(m.damaged, name)
	m.mu.Unlock()
	if dir == nil || m.isGone(path.Join(dir.path, name)) {
		return nil, ""
	}
	return dir, name
}

// takeUpDamaged resumes tracking the kept directory of a corrupt log at startup, or schedules its removal if the broker
// no longer hosts the partition.
func (m *loader) takeUpDamaged(dir *directory, name string) {
	dot := strings.LastIndexByte(name, '.')
	tp, named := parsePartitionDirName(name[:max(dot, 0)])
	id, err := hex.DecodeString(strings.TrimSuffix(name[dot+1:], damagedDirSuffix))
	if !named || err != nil || len(id) != len(kafka.TopicID{}) {
		return // not a directory that firn has named
	}
	if _, found := m.known(tp, kafka.TopicID(id)); !found {
		m.removeLater(path.Join(dir.path, name), 0)
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.damaged[name] = dir
}

// isGone reports whether a file or directory is known not to exist. Any other Stat error yields false.
func (m *Manager) isGone(name string) bool {
	_, err := m.env.fs.Stat(name)
	return errors.Is(err, fs.ErrNotExist)
}

// isThere reports whether the log directory still exists. It returns false only if meta.properties is missing, as when
// the directory was wiped or unmounted.
func (d *directory) isThere() bool {
	_, err := d.env.fs.Stat(path.Join(d.path, metaPropertiesName))
	return !errors.Is(err, fs.ErrNotExist)
}

// partitionDirCheckInterval is how often each log directory is listed to detect removed partition directories. A
// removal could otherwise go unnoticed: open files still accept writes, and a follower's log is not usually read.
const partitionDirCheckInterval = 15 * time.Second

// watchPartitionDirs periodically looks for logs whose partition directories were removed externally, and takes them
// offline. It runs until ctx is done.
func (m *Manager) watchPartitionDirs(ctx context.Context) error {
	checks := time.NewTicker(partitionDirCheckInterval)
	defer checks.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-checks.C:
		}
		for _, dir := range m.dirs {
			if dir.err() == nil {
				m.checkPartitionDirs(dir)
			}
		}
	}
}

func (m *Manager) checkPartitionDirs(dir *directory) {
	if !dir.isThere() {
		_ = dir.fail(fmt.Errorf("its %s is missing: the directory was wiped or unmounted",
			metaPropertiesName)) // reported by dir.err
		return
	}
	names, err := m.env.direct.List(dir.path)
	if err != nil {
		_ = dir.failIfDiskError(err) // dir.err reports a disk failure; after any other error, the next check tries again
		return
	}
	var unlisted []*Log
	m.mu.Lock()
	for _, l := range m.logs {
		if at := l.at.Load(); at.dir == dir && l.Err() == nil {
			if _, found := slices.BinarySearch(names, *at.partitionDir.name.Load()); !found {
				unlisted = append(unlisted, l)
			}
		}
	}
	m.mu.Unlock()
	for _, l := range unlisted { // check again: the log may have been created, moved or deleted since the listing
		release := l.holdSegments()
		if partitionDir := l.partitionDir().path(); !l.retired.Load() && m.isGone(partitionDir) {
			_ = l.fail(fmt.Errorf("its directory %s is missing", partitionDir)) // reported by Log.Err
		}
		release()
	}
}
