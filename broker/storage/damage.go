package storage

import (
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

// A damaged log is replaced by an empty one, which copies another replica. That one may turn out to be damaged in
// another place. So the folder stays, under another name, until the new log is in sync.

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

// judgeAppend takes the log offline if its folder or its active segment is gone, and else leaves the error to the
// directory.
func (l *Log) judgeAppend(err error) error {
	switch dir := l.dir(); {
	case !errors.Is(err, fs.ErrNotExist) || l.Err() != nil:
		return dir.judge(err)
	case !dir.isThere():
		return dir.fail(err)
	}
	return l.fail(err)
}

// dropDamaged takes a log away that is damaged, or could not be opened as something in it is damaged or missing. A log
// whose disk has failed, or is full, stays.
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
	committed := m.committedOf(l, offline) // the removal deletes the saved state
	return m.remove(tp, func(dir string, from *folder, id kafka.TopicID, _ time.Duration) error {
		switch {
		case m.isGone(from.path()):
			return nil
		case lastCopy:
			return m.renameToLost(dir, from.path(), tp)
		}
		return m.keepDamaged(dir, from, tp, id, committed)
	})
}

// keepDamaged puts the folder of a damaged log aside, if the disk has room for it beside a new copy. An earlier one
// stays in its place: the later has only what other replicas have given it since.
func (m *Manager) keepDamaged(
	dirPath string, from *folder, tp kafka.TopicPartition, id kafka.TopicID, committed committedEnd,
) error {
	dir := m.directoryAt(dirPath)
	name := asideName(tp, id, damagedFolderSuffix)
	m.mu.Lock()
	_, earlier := m.damaged[name]
	m.mu.Unlock()
	if earlier || dir.room(m.sizeOf(from.path())) != nil {
		return m.moveToDeleted(dir.path, from, tp, 0)
	}
	m.saveCommitted(from, committed)
	m.mu.Lock()
	m.damaged[name] = dir // before the rename, or PurgeLeftovers would take it for unused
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

// sizeOf is how many bytes the files of a folder have, as far as that can be found out.
func (m *Manager) sizeOf(folder string) (size int64) {
	names, _ := m.env.fs.List(folder) // what cannot be read does not count
	for _, name := range names {
		if info, err := m.env.fs.Stat(path.Join(folder, name)); err == nil {
			size += info.Size()
		}
	}
	return size
}

// Repaired deletes the corrupt log that a partition's log has replaced. Call it once the replica has caught up.
func (m *Manager) Repaired(tp kafka.TopicPartition, id kafka.TopicID) {
	dir, name := m.takeDamaged(tp, id)
	if dir == nil {
		return
	}
	if err := m.moveToDeleted(dir.path, newFolder(dir.path, name), tp, 0); err != nil {
		m.env.logger.Warn("failed to remove the directory of a replaced log; it stays until the next start", "err", err)
	}
}

// takeDamaged forgets the folder of a replaced log, and returns where it is; nil if there is none.
func (m *Manager) takeDamaged(tp kafka.TopicPartition, id kafka.TopicID) (*directory, string) {
	m.mu.Lock()
	if len(m.damaged) == 0 {
		m.mu.Unlock()
		return nil, ""
	}
	name := asideName(tp, id, damagedFolderSuffix)
	dir := m.damaged[name]
	delete(m.damaged, name)
	m.mu.Unlock()
	if dir == nil || m.isGone(path.Join(dir.path, name)) {
		return nil, ""
	}
	return dir, name
}

// takeUpDamaged remembers the folder of a replaced log, or has it removed if its partition is not here any more.
func (m *loader) takeUpDamaged(dir *directory, name string) {
	dot := strings.LastIndexByte(name, '.')
	tp, named := parseFolderName(name[:max(dot, 0)])
	id, err := hex.DecodeString(strings.TrimSuffix(name[dot+1:], damagedFolderSuffix))
	if !named || err != nil || len(id) != len(kafka.TopicID{}) {
		return // somebody else has given it this name
	}
	if _, found := m.known(tp, kafka.TopicID(id)); !found {
		m.removeLater(path.Join(dir.path, name), 0)
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.damaged[name] = dir
}

// isGone reports whether a name is known not to exist.
func (m *Manager) isGone(name string) bool {
	_, err := m.env.fs.Stat(name)
	return errors.Is(err, fs.ErrNotExist)
}

// isThere reports whether the directory has not been wiped or unmounted.
func (d *directory) isThere() bool {
	_, err := d.env.fs.Stat(path.Join(d.path, metaPropertiesName))
	return !errors.Is(err, fs.ErrNotExist)
}

// folderCheckInterval is how long it may go unnoticed that a folder was removed: files that are open take records as
// before, and a follower reads none. A check is one listing of each directory.
const folderCheckInterval = 15 * time.Second

// watchFolders takes logs offline whose folders somebody has removed, until ctx is done.
func (m *Manager) watchFolders(ctx context.Context) error {
	checks := time.NewTicker(folderCheckInterval)
	defer checks.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-checks.C:
		}
		for _, dir := range m.dirs {
			if dir.err() == nil {
				m.checkFolders(dir)
			}
		}
	}
}

func (m *Manager) checkFolders(dir *directory) {
	if !dir.isThere() {
		_ = dir.fail(fmt.Errorf("its %s is missing: the directory was wiped or unmounted",
			metaPropertiesName)) // remembered there
		return
	}
	names, err := m.env.direct.List(dir.path)
	if err != nil {
		_ = dir.judge(err) // remembered there, unless it passes
		return
	}
	var unlisted []*Log
	m.mu.Lock()
	for _, l := range m.logs {
		if at := l.at.Load(); at.dir == dir && l.Err() == nil {
			if _, found := slices.BinarySearch(names, *at.folder.name.Load()); !found {
				unlisted = append(unlisted, l)
			}
		}
	}
	m.mu.Unlock()
	for _, l := range unlisted { // or made, moved or deleted since
		release := l.holdSegments()
		if folder := l.folder().path(); !l.retired.Load() && m.isGone(folder) {
			_ = l.fail(fmt.Errorf("its directory %s is missing", folder)) // remembered there
		}
		release()
	}
}
