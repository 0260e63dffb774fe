package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
)

// The log of a deleted topic is parked while it may have records that the bucket lacks: it is closed, and its directory
// gets a name that no partition can have. Its state stays in the state database.

// Directory suffixes of parked logs, which belong to deleted topics and are kept for upload. A log is unsure if it may
// have lost acknowledged records in a crash, or was offline.
const (
	parkedDirSuffix = "-parked"
	unsureDirSuffix = "-parked-unsure"
)

// Deletion describes whether a partition's topic is deleted, or was deleted and then restored, according to the
// metadata.
type Deletion struct {
	// Deleted is set if the topic is deleted and the deletion can still be undone. Park is set if this broker must keep
	// the log, because it may have to upload the remaining records.
	Deleted, Park bool
	// Index is the deletion's index in the metadata log. A broker epoch below Index shows that the broker has not
	// restarted since the deletion, so it cannot have lost records in a crash since then.
	Index uint64
	// FirstEpoch and FormerNames identify outdated logs of a topic whose deletion was undone: logs from before the
	// restored topic's first leader epoch, or under one of its earlier names. FormerNames is empty while Deleted is set.
	FirstEpoch  kafka.LeaderEpoch
	FormerNames []string
}

// ParkedLog identifies a deleted topic's log that is kept because it may hold records that the bucket lacks. Unsure is
// set if the log may have lost acknowledged records.
type ParkedLog struct {
	ID     kafka.TopicIDPartition
	Unsure bool
}

type parked struct {
	tp      kafka.TopicPartition
	dir     *directory
	dirName string // the name of the partition directory
	open    *Log   // the log while a caller of OpenParked uses it; otherwise nil
}

// Predates reports whether all records of the log are known to be from before a leader epoch. It returns false if the
// log is empty, if MarkFirstEpoch has recorded that epoch or a later one, or if that record is unreadable.
func (l *Log) Predates(epoch kafka.LeaderEpoch) bool {
	if epoch <= 0 || l.Size() == 0 {
		return false
	}
	last := l.EpochAt(l.EndOffset() - 1)
	return last != kafka.NoLeaderEpoch && last < epoch && !l.mayHaveFirstEpoch(epoch)
}

func (m *Manager) deletionOf(id kafka.TopicIDPartition) Deletion {
	if m.deletion == nil {
		return Deletion{}
	}
	return m.deletion(id)
}

// parkLog closes a removed log and keeps it for upload, if its topic's Deletion requires that. It returns false if the
// log is to be deleted instead.
func (m *Manager) parkLog(l *Log) (bool, error) {
	deletion := m.deletionOf(l.partition())
	if !deletion.Park || l.Err() != nil && m.isLost(l.dir(), l.partitionDir()) {
		return false, nil
	}
	l.Follow(math.MaxInt32) // rejects all further appends
	sure := l.close() == nil && deletion.follows(m.brokerEpoch.Load())
	if l.offline.Load() != nil {
		m.env.metrics.offlineLogs.Dec()
	}
	m.Repaired(l.topicPartition, l.id)
	return true, m.park(l.dir(), l.partitionDir(), l.topicPartition, l.id, sure)
}

// parkOffline is like parkLog, but for a log that could not be opened. Its files may be intact.
func (m *Manager) parkOffline(offline OfflineLog) (bool, error) {
	tp, id := offline.TopicPartition, offline.TopicID
	dir, from := m.directoryAt(offline.Dir), newPartitionDir(offline.Dir, tp.String())
	if !m.deletionOf(kafka.TopicIDPartition{ID: id, Partition: tp.Partition}).Park || m.isLost(dir, from) {
		return false, nil
	}
	m.Repaired(tp, id)
	return true, dir.failIfDiskError(m.park(dir, from, tp, id, false))
}

// isLost reports whether a partition's directory is missing from a working log directory.
func (m *Manager) isLost(dir *directory, of *partitionDir) bool {
	return dir.err() == nil && m.isGone(of.path())
}

func (d Deletion) follows(brokerEpoch int64) bool {
	return brokerEpoch >= 0 && uint64(brokerEpoch) < d.Index
}

// park renames the directory of a closed log and registers the log as parked. sure means that it has lost no
// acknowledged records. If the rename fails, the log is parked under its old name, as unsure, until OpenParked or the
// next startup renames it.
func (m *Manager) park(dir *directory, from *partitionDir, tp kafka.TopicPartition, id kafka.TopicID, sure bool) error {
	name := asideName(tp, id, unsureDirSuffix)
	if sure {
		name = asideName(tp, id, parkedDirSuffix)
	}
	keys := keysOf(id, tp.Partition)
	err := errors.Join(m.env.store.Delete(keys.kind(moveKind)), m.env.store.Delete(keys.kind(targetKind)))
	if err == nil {
		err = m.env.fs.Rename(from.path(), path.Join(dir.path, name))
	}
	if err == nil {
		from.name.Store(&name)
	}
	m.noteParked(kafka.TopicIDPartition{ID: id, Partition: tp.Partition},
		&parked{tp: tp, dir: dir, dirName: path.Base(from.path())})
	if err == nil {
		err = m.env.fs.SyncDir(dir.path)
	}
	if err != nil {
		return storageError(fmt.Sprintf("keep the log %s of a deleted topic", from.path()), err)
	}
	return nil
}

// vacate makes sure that a new log does not reuse the directory of a deleted topic with the same name. It renames such
// a directory as a stray, or returns an error if it holds a parked log.
func (m *Manager) vacate(l *Log) error {
	dir := l.partitionDir().path()
	id, err := m.ownerOf(dir)
	switch {
	case err != nil || id.IsZero() || id == l.id:
		return err
	case m.findParked(kafka.TopicIDPartition{ID: id, Partition: l.topicPartition.Partition}) != nil:
		return errors.New("the directory still has the last records of a deleted topic")
	}
	_, err = m.putAside(l.dir(), dir, l.topicPartition, id, "the log of a deleted topic")
	return err
}

// ownerOf returns the topic id in a partition directory's partition.metadata, or zero if that file is missing or
// corrupt.
func (m *Manager) ownerOf(dir string) (kafka.TopicID, error) {
	id, err := readPartitionMetadata(m.env.fs, dir)
	var unread *fs.PathError
	if errors.As(err, &unread) && !errors.Is(err, fs.ErrNotExist) {
		return id, err
	}
	return id, nil
}

// hasParkedDir reports whether the directory of a parked log exists. A directory that was not renamed may belong to a
// new topic with the same name.
func (m *Manager) hasParkedDir(id kafka.TopicIDPartition, p *parked) (bool, error) {
	dir := path.Join(p.dir.path, p.dirName)
	if p.dirName != p.tp.String() {
		return !m.isGone(dir), nil
	}
	owner, err := m.ownerOf(dir)
	return owner == id.ID, err
}

func (m *Manager) noteParked(id kafka.TopicIDPartition, p *parked) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.parked[id] = p
}

// Parked lists the logs of deleted topics that are kept for upload, sorted by topic id and partition.
func (m *Manager) Parked() []ParkedLog {
	m.mu.Lock()
	defer m.mu.Unlock()
	var list []ParkedLog
	for _, id := range slices.SortedFunc(maps.Keys(m.parked), kafka.TopicIDPartition.Compare) {
		list = append(list, ParkedLog{ID: id, Unsure: !strings.HasSuffix(m.parked[id].dirName, parkedDirSuffix)})
	}
	return list
}

// OpenParked opens a log that Parked lists, for exclusive use. The caller must call release afterwards. If the log is
// deleted meanwhile, it is closed without waiting for release.
func (m *Manager) OpenParked(id kafka.TopicIDPartition) (l *Log, release func(), err error) {
	m.parking <- struct{}{}
	defer func() { <-m.parking }()
	p := m.findParked(id)
	if p == nil || p.open != nil {
		return nil, nil, fmt.Errorf("the log of the deleted partition %s is gone or in use: %w", id, kafka.UnknownTopicID)
	}
	if err := p.dir.err(); err != nil {
		return nil, nil, err
	}
	if p.dirName == p.tp.String() {
		if found, err := m.hasParkedDir(id, p); !found {
			return nil, nil, storageError(fmt.Sprintf("open the log of %s", id), cmp.Or(err, fs.ErrNotExist))
		}
		if err := m.park(p.dir, newPartitionDir(p.dir.path, p.dirName), p.tp, id.ID, false); err != nil {
			return nil, nil, err
		}
		p = m.findParked(id)
	}
	saved := &savedLog{segments: map[int64]segmentState{}}
	l = m.newLog(p.dir, p.tp, id.ID, Config{})
	l.partitionDir().name.Store(&p.dirName)
	err = m.env.store.Scan(l.keys.prefix, func(key, value []byte) error {
		saved.add(key, value)
		return nil
	})
	if err == nil {
		err = l.open(false, inPlace, saved)
	}
	if err != nil {
		return nil, nil, storageError(fmt.Sprintf("open log %s", l.partitionDir().path()), err)
	}
	p.open = l
	if l.Predates(m.deletionOf(id).FirstEpoch) { // the topic was restored and deleted again without this broker noticing
		return nil, nil, cmp.Or(m.discardParked(id, p), fmt.Errorf("log %s was outdated: %w", id, kafka.UnknownTopicID))
	}
	return l, func() {
		m.parking <- struct{}{}
		defer func() { <-m.parking }()
		p.close()
	}, nil
}

func (m *Manager) findParked(id kafka.TopicIDPartition) *parked {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.parked[id]
}

// close closes the parked log if it is open. The caller must hold Manager.parking.
func (p *parked) close() {
	if l := p.open; l != nil {
		defer l.holdSegments()()
		l.flushing <- struct{}{}
		defer func() { <-l.flushing }()
		l.leave()
		p.open = nil
	}
}

// DeleteParked deletes a parked log and its saved state, unless Deletion.Park still requires keeping it.
func (m *Manager) DeleteParked(id kafka.TopicIDPartition) error { return m.deleteParked(id, false) }

func (m *Manager) deleteParked(id kafka.TopicIDPartition, always bool) error {
	if m.findParked(id) == nil {
		return nil
	}
	m.parking <- struct{}{}
	defer func() { <-m.parking }()
	p := m.findParked(id)
	if p == nil || !always && m.deletionOf(id).Park {
		return nil
	}
	return m.discardParked(id, p)
}

// discardParked closes a parked log, and deletes its state and directory. The caller must hold Manager.parking.
func (m *Manager) discardParked(id kafka.TopicIDPartition, p *parked) error {
	p.close()
	if err := m.forgetDurably(keysOf(id.ID, id.Partition)); err != nil {
		return fmt.Errorf("delete the log of the deleted partition %s: %w", p.tp, err)
	}
	if p.dir.err() == nil {
		found, err := m.hasParkedDir(id, p)
		if found {
			err = m.moveToDeleted(p.dir.path, newPartitionDir(p.dir.path, p.dirName), p.tp, 0)
		}
		if err != nil {
			return p.dir.failIfDiskError(err)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.parked, id)
	return nil
}

// takeUpParked registers the directory of a parked log that Load has found, or deletes it if it is outdated or no
// longer needed for upload.
func (m *loader) takeUpParked(dir *directory, name string) error {
	tp, named := parsePartitionDirName(name[:max(strings.LastIndexByte(name, '.'), 0)])
	topic, err := readPartitionMetadata(m.env.fs, path.Join(dir.path, name))
	if !named || err != nil {
		m.env.logger.Warn("ignoring an unreadable log of a deleted topic", "directory", path.Join(dir.path, name), "err", err)
		return nil
	}
	id := kafka.TopicIDPartition{ID: topic, Partition: tp.Partition}
	if !m.deletionOf(id).Park || !m.isHome(dir, id) {
		return m.deleteOutdated(dir, name, tp, id)
	}
	m.noteParked(id, &parked{tp: tp, dir: dir, dirName: name})
	return nil
}

// settleDeleted handles the directory of a topic that was deleted while the broker was down: it either parks the
// directory, keeping it for upload, or deletes it. It returns false if neither applies.
func (m *loader) settleDeleted(dir *directory, tp kafka.TopicPartition, id kafka.TopicIDPartition) (bool, error) {
	switch deletion := m.deletionOf(id); {
	case deletion.Park && m.isHome(dir, id):
		err := m.park(dir, newPartitionDir(dir.path, tp.String()), tp, id.ID, dir.wasClean && deletion.follows(dir.leftIn))
		if err != nil {
			m.env.logger.Warn("failed to rename the log of a deleted topic, retrying later", "err", dir.failIfDiskError(err))
		}
		return true, dir.err()
	case deletion.Deleted, slices.Contains(deletion.FormerNames, tp.Topic):
		return true, m.deleteOutdated(dir, tp.String(), tp, id)
	}
	return false, nil
}

// isHome reports whether dir is the log directory that a partition's saved state names. It also returns true if no log
// directory is recorded.
func (m *loader) isHome(dir *directory, id kafka.TopicIDPartition) bool {
	saved := m.saved[[logKeySize]byte(keysOf(id.ID, id.Partition).prefix)]
	return saved == nil || saved.home.IsZero() || saved.home == dir.id
}

// deleteOutdated deletes the directory and saved state of a log that dates from before its topic's deletion. It keeps
// the saved state if that belongs to a newer log, which was created in another log directory while dir was offline.
func (m *loader) deleteOutdated(dir *directory, name string, tp kafka.TopicPartition, id kafka.TopicIDPartition) error {
	if m.isHome(dir, id) {
		if err := m.forgetDurably(keysOf(id.ID, id.Partition)); err != nil {
			return fmt.Errorf("delete the outdated log of %s: %w", tp, err)
		}
	}
	return m.moveToDeleted(dir.path, newPartitionDir(dir.path, name), tp, 0)
}
