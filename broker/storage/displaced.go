package storage

import (
	"fmt"
	"path"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
)

// An operator may move a partition directory to another log directory while the broker is stopped. Such a displaced log
// is served where it is found, and its directory assignment in the metadata is updated (KIP-858). An outdated copy must
// not be mistaken for a displaced log.

// expectedDirectory returns the id of the directory in which a log should be; zero if that is not known.
func (m *Manager) expectedDirectory(id kafka.TopicIDPartition) kafka.UUID {
	m.mu.Lock()
	var note *moveNote
	if mv := m.moves[id]; mv != nil {
		note = mv.note
	}
	m.mu.Unlock()
	switch {
	case note != nil:
		return note.in
	case m.env.expected != nil:
		return m.env.expected(id)
	}
	return kafka.UUID{}
}

// displacement classifies where a log was found, relative to its expected log directory. It determines how strictly
// recovery checks that the log is not an outdated copy.
type displacement uint8

const (
	inPlace displacement = iota
	// moved means that the log was found elsewhere although its expected log directory is online.
	moved
	// movedOrCopied means that the expected log directory is unavailable, and may hold a newer copy.
	movedOrCopied
)

func (m *Manager) displacementOf(l *Log) displacement {
	switch expected := m.expectedDirectory(l.partition()); {
	case expected.IsZero() || expected == l.dir().id:
		return inPlace
	case m.serving(expected) != nil:
		return moved
	}
	return movedOrCopied
}

// checkDisplaced returns an error if a log in an unexpected log directory does not match its saved state, and so is an
// outdated copy. Recovery has already checked that the log reaches the flushed offset.
func (r *recovery) checkDisplaced(start int64) error {
	saved := r.saved
	diverges := saved.FlushedOffset > start && saved.FlushedEpoch != kafka.NoLeaderEpoch &&
		r.log.epochs.entries.At(saved.FlushedOffset-1) != saved.FlushedEpoch
	if r.displaced != inPlace && diverges || r.displaced == movedOrCopied && r.end < saved.HighWatermark {
		return fmt.Errorf("this is an outdated copy; the log that this broker last had reached offset %d: restore that "+
			"log, or the log directory that holds it", max(saved.FlushedOffset, saved.HighWatermark))
	}
	return nil
}

// adoptDisplaced arranges for RunMoves to update the metadata for logs that were found in an unexpected log directory.
// The moveNote need not be durable: until the metadata is updated, each startup detects these logs again.
func (m *Manager) adoptDisplaced() error {
	for _, l := range m.Logs() {
		if m.displacementOf(l) == inPlace {
			continue
		}
		id, dir := l.partition(), l.dir()
		if err := m.env.setHome(l.keys, dir.id); err != nil {
			return err
		}
		note := &moveNote{topic: l.topicPartition.Topic, in: dir.id, other: m.expectedDirectory(id)}
		m.mu.Lock()
		m.moveOf(id, l.topicPartition).note = note
		m.mu.Unlock()
		m.env.logger.Info("found partition in an unexpected log directory; serving it from there",
			"partition", l.topicPartition.String(), "directory", dir.path)
	}
	return nil
}

// FindUnserved searches the log directories for records of the wanted partitions that are not being served, because
// their log could not be opened or was renamed. It returns one path for each partition with such records.
func (m *Manager) FindUnserved(wanted map[kafka.TopicPartition]kafka.TopicID) map[kafka.TopicPartition]string {
	found := map[kafka.TopicPartition]string{}
	for _, dir := range m.dirs {
		if dir.err() != nil {
			continue // skip a failed log directory: its disk may hang, and its failure is reported separately
		}
		names, _ := m.env.direct.List(dir.path) // watchPartitionDirs reports a failure
		for _, name := range names {
			plain := name
			if strings.HasSuffix(name, strayDirSuffix) || strings.HasSuffix(name, damagedDirSuffix) {
				plain = name[:max(0, strings.LastIndexByte(name, '.'))]
			}
			tp, _ := parsePartitionDirName(plain)
			id, isWanted := wanted[tp]
			if !isWanted {
				continue
			}
			partitionDir := path.Join(dir.path, name)
			if l, err := m.Log(tp); err == nil && l.partitionDir().path() == partitionDir {
				continue
			}
			if owner, err := readPartitionMetadata(m.env.direct, partitionDir); (err != nil || owner == id) &&
				hasRecords(m.env.direct, partitionDir) {
				found[tp] = partitionDir
			}
		}
	}
	return found
}
