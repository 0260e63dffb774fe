package storage

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/firnlog/firn/internal/kafka"
)

// Committed records that must be removed from a log, because the elected leader lacks them or they are corrupt, may
// have no other copy. These lost records are kept in a separate subdirectory of the log directory, which only the
// operator or an erasure deletes.

// LostRecords is a directory of records that were removed from a log, and are kept for the operator.
type LostRecords struct {
	Topic string // a long name may be shortened
	Path  string
}

// Lost returns the directories with lost records that still exist, ordered by path.
func (m *Manager) Lost() (all []LostRecords) {
	m.mu.Lock()
	dirs := slices.Sorted(slices.Values(m.lost))
	m.mu.Unlock()
	for _, dir := range dirs {
		name := path.Base(dir)
		if tp, named := parsePartitionDirName(name[:max(strings.LastIndexByte(name, '.'), 0)]); named && !m.isGone(dir) {
			all = append(all, LostRecords{Topic: tp.Topic, Path: dir})
		}
	}
	return all
}

func (m *Manager) noteLost(dir string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !slices.Contains(m.lost, dir) {
		m.lost = append(m.lost, dir)
	}
}

// KeepLost copies a log's batches, starting at offset from, to a directory of lost records, and returns its path. If
// the disk cannot hold them all, it returns ErrNoSpace, along with the path if it could keep the first segments.
// Repeating the call does not make a second copy.
func (m *Manager) KeepLost(l *Log, from int64) (string, error) {
	dir, err := m.copyLost(l, from)
	if errors.Is(err, ErrNoSpace) {
		m.noteUnkept(l.topicPartition)
	}
	return dir, err
}

func (m *Manager) noteUnkept(tp kafka.TopicPartition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !slices.Contains(m.unkept, tp) {
		m.unkept = append(m.unkept, tp)
	}
}

// Unkept returns the partitions that have lost committed records since the broker started, and for which no complete
// copy of those records was kept.
func (m *Manager) Unkept() []kafka.TopicPartition {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.unkept)
}

func (m *Manager) copyLost(l *Log, from int64) (string, error) {
	defer l.holdSegments()()
	var full error
	identity := fmt.Append(nil, l.id, from, l.EndOffset(), l.EpochAt(l.EndOffset()-1))
	dir, err := m.keepCopy(l, identity, func(partial string) error {
		err := l.copyTail(partial, from)
		if errors.Is(err, ErrNoSpace) {
			full, err = err, nil
		}
		return err
	})
	return dir, cmp.Or(err, full)
}

// KeepCorrupt copies a sealed segment to a directory of lost records, and returns its path. If the disk cannot hold the
// copy, it keeps nothing and returns ErrNoSpace. Repeating the call does not make a second copy.
func (m *Manager) KeepCorrupt(l *Log, baseOffset int64) (string, error) {
	defer l.holdSegments()()
	view, err := l.sealedView(baseOffset)
	if err != nil {
		return "", err
	}
	if err := view.segment.fault(); errors.Is(err, fs.ErrNotExist) { // an empty directory would pass for the copy
		return "", err
	}
	return m.keepCopy(l, fmt.Append(nil, l.id, baseOffset, view.nextBase), func(partial string) error {
		return l.copySegmentTail(&view, partial, baseOffset)
	})
}

// keepCopy creates a directory of lost records, calls fill to populate it, and returns its path. The name is derived
// from identity, so a repeated call returns the existing directory.
func (m *Manager) keepCopy(l *Log, identity []byte, fill func(partial string) error) (string, error) {
	dir, sum := l.dir(), sha256.Sum256(identity)
	partitionDir := path.Join(dir.path, asideName(l.topicPartition, kafka.UUID(sum[:len(kafka.UUID{})]), lostDirSuffix))
	if m.isDirectory(partitionDir) {
		return partitionDir, m.env.fs.SyncDir(dir.path)
	}
	// Build the copy under the name of a deleted log, so that the next startup removes it if it is incomplete.
	partial := path.Join(dir.path, asideName(l.topicPartition, kafka.NewUUID(), deletedDirSuffix))
	err := m.env.fs.MkdirAll(partial)
	if err == nil {
		err = writePartitionMetadata(m.env.fs, partial, l.id)
	}
	if err == nil {
		err = fill(partial)
	}
	if err == nil {
		err = m.env.fs.SyncDir(partial)
	}
	if err == nil {
		err = m.env.fs.Rename(partial, partitionDir)
	}
	if err != nil {
		m.removeLater(partial, 0)
		if errors.Is(err, syscall.ENOSPC) || errors.Is(err, ErrNoSpace) {
			return "", ErrNoSpace
		}
		return "", storageError(fmt.Sprintf("keep the lost records of %s", l.topicPartition), dir.failIfDiskError(err))
	}
	m.noteLost(partitionDir)
	if err := m.env.fs.SyncDir(dir.path); err != nil {
		return "", storageError(fmt.Sprintf("keep the lost records of %s", l.topicPartition), dir.failIfDiskError(err))
	}
	return partitionDir, nil
}

// copyTail copies the batches from an offset on into a directory. The caller must hold Log.swapping.
func (l *Log) copyTail(dir string, from int64) error {
	var views []segmentView
	l.mu.Lock()
	for at := max(l.segmentIndex(from), 0); at < len(l.segments); at++ {
		views = append(views, l.viewOf(at))
	}
	l.mu.Unlock()
	for i := range views {
		if err := l.copySegmentTail(&views[i], dir, from); err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) copySegmentTail(view *segmentView, dir string, from int64) error {
	if view.size == 0 {
		return nil
	}
	file, err := l.env.fs.Open(view.segment.path(logSuffix))
	if errors.Is(err, fs.ErrNotExist) { // a missing segment must not block the truncation
		return nil
	} else if err != nil {
		return err
	}
	defer file.Close()
	scan := l.env.bigScan()
	defer l.env.put(scan)
	scan.reset(file, 0, view.size)
	start := int64(0)
	for view.segment.baseOffset < from { // a corrupt batch also ends the search, and is copied unchanged
		header, _, err := scan.next()
		if err != nil || header.NextOffset() > from {
			break
		}
		start = scan.position
	}
	if err := l.dir().room(view.size - start); err != nil {
		return err
	}
	kept, err := l.env.fs.Create(segmentPath(dir, view.segment.baseOffset, logSuffix))
	if err != nil {
		return err
	}
	_, err = io.CopyBuffer(io.NewOffsetWriter(kept, 0), io.NewSectionReader(file, start, view.size-start),
		make([]byte, recoveryBufferSize))
	if err == nil {
		err = kept.Sync()
	}
	return errors.Join(err, kept.Close())
}

// KeepReplaced preserves, as a directory of lost records, any corrupt log that was kept while the partition was
// replicated again. Call it if the replica becomes leader before it has caught up, or if its leader lacks some of the
// corrupt log's records.
func (m *Manager) KeepReplaced(tp kafka.TopicPartition, id kafka.TopicID) {
	dir, name := m.takeDamaged(tp, id)
	if dir == nil {
		return
	}
	if err := m.renameToLost(dir.path, path.Join(dir.path, name), tp); err != nil {
		m.env.logger.Warn("failed to rename a replaced log that may hold lost records", "directory",
			path.Join(dir.path, name), "err", err)
	}
}

func (m *Manager) renameToLost(dir, from string, tp kafka.TopicPartition) error {
	partitionDir := path.Join(dir, asideName(tp, kafka.NewUUID(), lostDirSuffix))
	err := m.env.fs.Rename(from, partitionDir)
	if err == nil {
		m.noteLost(partitionDir)
		m.env.logger.Warn("keeping a corrupt log that may have committed records which the leader lacks",
			"partition", tp.String(), "kept_in", partitionDir)
		err = m.env.fs.SyncDir(dir)
	}
	if err != nil {
		return storageError(fmt.Sprintf("keep the lost records of %s", tp), err)
	}
	return nil
}
