package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// Leftover describes a partition's directory for PurgeLeftovers.
type Leftover struct {
	TopicPartition kafka.TopicPartition // parsed from the directory name; a long topic name may be shortened
	TopicID        kafka.TopicID        // zero if it cannot be read
	Unused         bool                 // the broker no longer needs the log: see isDisposable
	Path           string
}

// Purge selects the directories that PurgeLeftovers deletes.
type Purge struct {
	// Below returns the offset below which a partition directory may hold erased records. Segments that start below it
	// must be purged.
	Below func(Leftover) int64
	// Spare reports whether to keep a stray or lost log that would be deleted. It may be the only copy of its records.
	Spare func(Leftover) (bool, error)
}

// PurgeLeftovers deletes the stray, lost, replaced and deleted logs that contain a segment starting below purge.Below,
// unless purge.Spare keeps them. It returns an error if a log directory is offline, or if such a segment is not part of
// an open log but lies in a directory that is still needed. On success, all earlier deletions in the affected
// directories are durable.
func (m *Manager) PurgeLeftovers(purge Purge) (first error) {
	for _, dir := range m.dirs {
		if err := m.purgeDirectory(dir, purge); first == nil {
			first = err
		}
	}
	return first
}

func (m *Manager) purgeDirectory(dir *directory, purge Purge) (first error) {
	if err := dir.err(); err != nil {
		return fmt.Errorf("repair log directory %s, or remove it from log.dirs: %w", dir.path, err)
	}
	names, err := m.env.fs.List(dir.path)
	if err != nil {
		return err
	}
	for _, name := range names {
		// A directory that was renamed since the listing is an error too: the next call finds it under its new name.
		if err := m.purgePartitionDir(dir, name, purge); first == nil {
			first = err
		}
	}
	return errors.Join(first, m.env.fs.SyncDir(dir.path))
}

func (m *Manager) purgePartitionDir(dir *directory, name string, purge Purge) error {
	partitionDir := path.Join(dir.path, name)
	tp, named := parseAnyDirName(name)
	if !named {
		return nil
	}
	if l, err := m.Log(tp); err == nil && l.partitionDir().path() == partitionDir {
		return m.checkPurged(partitionDir, min(purge.Below(Leftover{tp, l.id, false, partitionDir}), l.LocalLogStartOffset()))
	}
	id, err := m.ownerOf(partitionDir) // without a valid topic id, only the directory name is matched
	leftover := Leftover{tp, id, m.isDisposable(name), partitionDir}
	if leftover.Unused && err != nil {
		return err
	}
	switch err := m.checkPurged(partitionDir, purge.Below(leftover)); {
	case !errors.Is(err, errNotPurged):
		return err
	case !leftover.Unused && strings.HasSuffix(name, damagedDirSuffix):
		return fmt.Errorf("%w: wait until the replica is in sync with another one; if the directory is still there then, "+
			"recover any lost records from it and delete it", err)
	case !leftover.Unused:
		return err
	case strings.HasSuffix(name, strayDirSuffix), strings.HasSuffix(name, lostDirSuffix):
		if spared, err := purge.Spare(leftover); spared || err != nil {
			return errors.Join(err, m.env.fs.SyncDir(partitionDir))
		}
	}
	if err := m.env.fs.RemoveAll(partitionDir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	m.env.logger.Info("deleted an unused log for an erasure", "directory", partitionDir)
	return nil
}

// isDisposable reports whether a directory name is that of a stray, deleted, lost or replaced log that the broker no
// longer needs. A replaced corrupt log is needed until its replica is in sync again.
func (m *Manager) isDisposable(name string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return strings.HasSuffix(name, strayDirSuffix) || strings.HasSuffix(name, deletedDirSuffix) ||
		strings.HasSuffix(name, damagedDirSuffix) && m.damaged[name] == nil
}

var errNotPurged = errors.New("may still have erased records")

// checkPurged returns errNotPurged if dir contains a segment log file whose base offset is below offset. Otherwise, if
// offset is positive, it syncs dir to make earlier deletions durable.
func (m *Manager) checkPurged(dir string, offset int64) error {
	if offset <= 0 {
		return nil
	}
	names, err := m.env.fs.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if base, ok := parseBatchFileName(name); ok && base < offset {
			return fmt.Errorf("%s %w", path.Join(dir, name), errNotPurged)
		}
	}
	return m.env.fs.SyncDir(dir)
}

// parseBatchFileName parses the base offset from the name of a segment's log file. It also accepts names with an extra
// suffix, such as .cleaned or .deleted.
func parseBatchFileName(name string) (int64, bool) {
	stem, _, isLog := strings.Cut(name, logSuffix)
	base, ok := parseSegmentName(stem, "")
	return base, isLog && ok
}

// ScanLeftover visits the batches of an unused log until visit returns an error. Corruption is a *CorruptError.
func (m *Manager) ScanLeftover(dir Leftover, visit func(record.Batch) error) error {
	names, err := m.env.fs.List(dir.Path)
	for _, name := range names {
		if _, ok := parseBatchFileName(name); ok && err == nil {
			err = m.scanBatchFile(path.Join(dir.Path, name), visit)
		}
	}
	return err
}

func (m *Manager) scanBatchFile(name string, visit func(record.Batch) error) (err error) {
	file, err := m.env.fs.Open(name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	end, err := file.Size()
	if err != nil {
		return err
	}
	var batch record.Batch
	scan := newBatchScan(recoveryBufferSize)
	for scan.reset(file, 0, end); scan.position < end; {
		header, position, err := scan.next()
		if err == nil {
			err = scan.verify(header, position)
		}
		if size := scan.position - position; err == nil {
			batch = slices.Grow(batch[:0], int(size))[:size]
			_, err = io.ReadFull(io.NewSectionReader(file, position, size), batch)
		}
		if err == nil {
			err = visit(batch)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// HasName reports whether the directory's name matches topic. If the topic id is unknown, it also accepts a name that
// was shortened because of its length.
func (l Leftover) HasName(topic string) bool {
	const longestSuffix = 64 // upper bound on the length that asideName appends
	named := l.TopicPartition.Topic
	return named == topic || l.TopicID.IsZero() && len(named) > maxDirNameSize-longestSuffix &&
		strings.HasPrefix(topic, named)
}
