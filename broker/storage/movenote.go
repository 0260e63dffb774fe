package storage

import (
	"context"
	"errors"
	"fmt"
	"path"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

// moveNote records a log's actual log directory while the metadata may name a different one. While a note exists, the
// log is served from where it is, and is never recreated. If the move does not complete, the metadata is reverted, so
// that the failure of a log directory affects exactly the replicas in it.
type moveNote struct {
	topic     string
	in, other kafka.UUID
	// leaving is set while the log moves from the log directory "in" to "other". A partition directory found in "other"
	// is then the current log. Otherwise such a directory is the outdated source of a completed move.
	leaving bool
}

const moveNoteHeader = 1 + 16 + 16 + 1

func (n *moveNote) append(dst []byte) []byte {
	leaving := byte(0)
	if n.leaving {
		leaving = 1
	}
	dst = append(append(append(dst, storeVersion), n.in[:]...), n.other[:]...)
	return append(append(dst, leaving), n.topic...)
}

func parseMoveNote(data []byte) (*moveNote, error) {
	if len(data) <= moveNoteHeader || data[0] != storeVersion {
		return nil, fmt.Errorf("unsupported log move record (%d bytes, version % x)",
			len(data), data[:min(1, len(data))])
	}
	return &moveNote{
		in: kafka.UUID(data[1:]), other: kafka.UUID(data[17:]), leaving: data[33] == 1, topic: string(data[moveNoteHeader:]),
	}, nil
}

// Unsettled reports whether, because of a move, the metadata may name the wrong log directory for a partition. The
// manager corrects that itself.
func (m *Manager) Unsettled(id kafka.TopicIDPartition) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.unsettled(id)
}

// unsettled is like Unsettled, but the caller must hold mu.
func (m *Manager) unsettled(id kafka.TopicIDPartition) bool {
	return m.moves[id] != nil && m.moves[id].note != nil
}

// takeNote durably saves a partition's moveNote. It sets the note in memory first, because a failed write may still
// take effect.
func (m *Manager) takeNote(id kafka.TopicIDPartition, note moveNote) error {
	tp := kafka.TopicPartition{Topic: note.topic, Partition: id.Partition}
	m.mu.Lock()
	m.moveOf(id, tp).note = &note
	m.mu.Unlock()
	keys := keysOf(id.ID, id.Partition)
	err := m.env.store.Set(keys.kind(moveKind), note.append(nil))
	if err == nil {
		err = errors.Join(m.env.setHome(keys, note.in), m.env.syncStore())
	}
	if err != nil {
		return storageError(fmt.Sprintf("record the move of %s", tp), err)
	}
	return nil
}

// announce durably records that a log is about to switch to its copy.
func (m *Manager) announce(mv *move, f *future) error {
	l := f.log
	defer l.holdSegments()() // keeps the log from being deleted
	if err := f.check(); err != nil {
		return err
	}
	if taken := path.Join(f.dir.path, l.topicPartition.String()); !m.isGone(taken) {
		return fmt.Errorf("%s already exists: move or remove it", taken)
	}
	return m.takeNote(mv.id, moveNote{topic: l.topicPartition.Topic, in: l.dir().id, other: f.dir.id, leaving: true})
}

// settle records the log's actual log directory in the metadata if the move has a moveNote, meaning that the metadata
// may be wrong. It retries until it succeeds or ctx ends.
func (m *Manager) settle(ctx context.Context, mv *move, name Naming) error {
	m.mu.Lock()
	note, l := mv.note, m.logOf(mv)
	m.mu.Unlock()
	if note == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	in := note.in
	if l != nil && l.DirectoryID() == note.other { // the log has switched, but the note could not be updated
		in = note.other
	}
	for said := false; ; said = true {
		err := name(ctx, mv.id, in)
		if err == nil || errors.Is(err, kafka.ReplicaNotAvailable) {
			m.dropNote(mv)
			return nil
		}
		if !said && ctx.Err() == nil {
			m.env.logger.Warn("failed to record the directory of a log in the metadata, retrying",
				"partition", mv.topicPartition.String(), "err", err)
		}
		if err := retry.Sleep(ctx, moveRetryDelay); err != nil {
			return err
		}
	}
}

// dropNote removes a move's moveNote. Call it once the metadata names the log's actual log directory. If the source or
// destination is offline, the saved note is kept for the next startup, because both may contain the partition.
func (m *Manager) dropNote(mv *move) {
	m.mu.Lock()
	note := mv.note
	m.mu.Unlock()
	if m.serving(note.in) != nil && m.serving(note.other) != nil {
		m.forgetKey(mv, moveKind)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	mv.note = nil
}

// serving returns the online log directory with an id, or nil.
func (m *Manager) serving(id kafka.UUID) *directory {
	if dir := m.directoryOf(id); dir != nil && dir.err() == nil {
		return dir
	}
	return nil
}

// takeUpNotes resolves interrupted moves before any log is opened, so that each log has only one partition directory.
func (m *Manager) takeUpNotes(saved map[[logKeySize]byte]*savedLog) error {
	for key, log := range saved {
		if log.note == nil {
			continue
		}
		note, id := *log.note, partitionOfKey(key)
		tp := kafka.TopicPartition{Topic: note.topic, Partition: id.Partition}
		if other := m.holding(note.other, tp, id.ID); other != nil && note.leaving {
			if err := m.env.fs.SyncDir(other.path); err != nil { // a killed process may not have synced the rename
				_ = other.fail(err) // reported by other.err; the log stays in its old directory
			} else {
				note.in, note.other = note.other, note.in
			}
		}
		note.leaving, log.home = false, note.in
		if err := m.takeNote(id, note); err != nil {
			return err
		}
		other := m.holding(note.other, tp, id.ID)
		if other == nil {
			continue
		}
		var err error
		if left := newPartitionDir(other.path, tp.String()); m.holding(note.in, tp, id.ID) != nil {
			err = m.moveToDeleted(other.path, left, tp, 0)
		} else {
			_, err = m.putAside(other, left.path(), tp, id.ID, "the old copy of a moved log whose new directory is lost")
		}
		if err != nil {
			_ = other.fail(err) // reported by other.err
		}
	}
	return nil
}

// holding returns the log directory with an id if it is online and contains the partition, and otherwise nil.
func (m *Manager) holding(directory kafka.UUID, tp kafka.TopicPartition, id kafka.TopicID) *directory {
	dir := m.serving(directory)
	if dir == nil {
		return nil
	}
	found, err := readPartitionMetadata(m.env.fs, path.Join(dir.path, tp.String()))
	if err != nil || found != id {
		_ = dir.failIfDiskError(err) // reported by dir.err
		return nil
	}
	return dir
}

// prefer chooses the log directory for a new log. It returns preferred, which was requested with Move, if that
// directory is online and the broker has no saved state for the partition. Otherwise it returns assigned.
func (m *Manager) prefer(wanted *NewLog, assigned, preferred *directory) (*directory, error) {
	if preferred == nil || preferred == assigned || preferred.err() != nil {
		return assigned, nil
	}
	id := kafka.TopicIDPartition{ID: wanted.TopicID, Partition: wanted.TopicPartition.Partition}
	known := false
	err := m.env.store.Scan(keysOf(id.ID, id.Partition).prefix, func(_, _ []byte) error {
		known = true
		return nil
	})
	if err != nil || known {
		return assigned, err
	}
	return preferred, m.takeNote(id, moveNote{topic: wanted.TopicPartition.Topic, in: preferred.id, other: assigned.id})
}
