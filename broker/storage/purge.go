package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
)

// Leftover describes a partition's directory for PurgeLeftovers.
type Leftover struct {
	TopicPartition kafka.TopicPartition // from its name, in which a long topic name may be shortened
	TopicID        kafka.TopicID        // zero if it cannot be read
	Unused         bool                 // it is stray, replaced or deleted
}

// PurgeLeftovers deletes the stray, replaced and deleted logs that have a segment below an offset, which below returns
// for each directory. It fails while a directory that it cannot delete has such a segment outside its log, or a log
// directory is offline. On success, all earlier deletions in the affected directories are durable.
func (m *Manager) PurgeLeftovers(below func(Leftover) int64) (first error) {
	for _, dir := range m.dirs {
		if err := m.purgeDirectory(dir, below); first == nil {
			first = err
		}
	}
	return first
}

func (m *Manager) purgeDirectory(dir *directory, below func(Leftover) int64) (first error) {
	if err := dir.err(); err != nil {
		return fmt.Errorf("repair log directory %s, or remove it from log.dirs: %w", dir.path, err)
	}
	names, err := m.env.fs.List(dir.path)
	if err != nil {
		return err
	}
	for _, name := range names {
		// A directory that was renamed since the listing is an error too: the next call finds it under its new name.
		if err := m.purgeFolder(dir, name, below); first == nil {
			first = err
		}
	}
	return errors.Join(first, m.env.fs.SyncDir(dir.path))
}

func (m *Manager) purgeFolder(dir *directory, name string, below func(Leftover) int64) error {
	folder := path.Join(dir.path, name)
	tp, plain := parseFolderName(name)
	if !plain {
		var named bool
		if tp, named = parseFolderName(name[:max(strings.LastIndexByte(name, '.'), 0)]); !named {
			return nil
		}
	}
	if l, err := m.Log(tp); err == nil && l.folder().path() == folder {
		return m.checkPurged(folder, min(below(Leftover{tp, l.id, false}), l.LocalLogStartOffset()))
	}
	id, _ := readPartitionMetadata(m.env.fs, folder) // then only the name counts
	unused := m.isDisposable(name)
	err := m.checkPurged(folder, below(Leftover{tp, id, unused}))
	if !errors.Is(err, errNotPurged) || !unused {
		return err
	}
	if err := m.env.fs.RemoveAll(folder); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	m.env.logger.Info("deleted an unused log for an erasure", "directory", folder)
	return nil
}

// isDisposable reports whether nothing needs a directory. A replaced log is kept until its replica is in sync again.
func (m *Manager) isDisposable(name string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return strings.HasSuffix(name, strayFolderSuffix) || strings.HasSuffix(name, deletedFolderSuffix) ||
		strings.HasSuffix(name, damagedFolderSuffix) && m.damaged[name] == nil
}

var errNotPurged = errors.New("may still have erased records")

// checkPurged fails if a directory has a file of batches whose base offset is below an offset.
func (m *Manager) checkPurged(folder string, offset int64) error {
	if offset <= 0 {
		return nil
	}
	names, err := m.env.fs.List(folder)
	if err != nil {
		return err
	}
	for _, name := range names {
		stem, _, isLog := strings.Cut(name, logSuffix)
		if base, ok := parseSegmentName(stem, ""); isLog && ok && base < offset {
			return fmt.Errorf("%s %w", path.Join(folder, name), errNotPurged)
		}
	}
	return m.env.fs.SyncDir(folder)
}

// HasName reports whether the directory can belong to a topic with a name.
func (l Leftover) HasName(topic string) bool {
	const longestSuffix = 64 // that asideName appends
	named := l.TopicPartition.Topic
	return named == topic || l.TopicID.IsZero() && len(named) > maxFolderNameSize-longestSuffix &&
		strings.HasPrefix(topic, named)
}
